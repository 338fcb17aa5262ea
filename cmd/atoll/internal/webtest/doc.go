// Package webtest looks at every page of the web UI with a real browser: on an empty cluster, with the demo, and with long names.
package webtest
