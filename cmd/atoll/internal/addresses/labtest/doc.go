// Package labtest tries floating addresses with real processes, in network namespaces, from a client behind a router.
// Its tests take minutes and need root, so they run only with the flag -atoll.
package labtest
