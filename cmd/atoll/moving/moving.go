// Package moving has the commands that bring images into a cluster and carry them out. They do the copying themselves, as a
// client of the registry, so no node needs access to the files.
package moving
