// Package helper is the privileged process that puts floating addresses on a machine. node/addresses/DESIGN.md has the rules.
package helper
