// Package docs puts the manual into the program. Package gateway/web/help reads it.
package docs

import "embed"

// Files has the manual's pages and pictures, without the pages for contributors.
//
//go:embed *.md *.webp
var Files embed.FS
