// Package helper is the privileged process that puts floating addresses on a machine. node/internal/floating/DESIGN.md has the rules.
package helper
