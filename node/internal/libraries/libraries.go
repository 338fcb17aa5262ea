// Package libraries holds modules in go.mod until the packages that use them are written.
package libraries

import (
	_ "github.com/google/osv-scalibr/extractor/filesystem/language/dotnet/depsjson"
	_ "github.com/google/osv-scalibr/extractor/filesystem/language/golang/gobinary"
	_ "github.com/google/osv-scalibr/extractor/filesystem/language/java/archive"
	_ "github.com/google/osv-scalibr/extractor/filesystem/language/javascript/packagejson"
	_ "github.com/google/osv-scalibr/extractor/filesystem/language/php/composerlock"
	_ "github.com/google/osv-scalibr/extractor/filesystem/language/python/wheelegg"
	_ "github.com/google/osv-scalibr/extractor/filesystem/language/ruby/gemspec"
	_ "github.com/google/osv-scalibr/extractor/filesystem/language/rust/cargoauditable"
	_ "github.com/google/osv-scalibr/extractor/filesystem/os/apk"
	_ "github.com/google/osv-scalibr/extractor/filesystem/os/dpkg"
	_ "github.com/google/osv-scalibr/extractor/filesystem/os/rpm"
	_ "github.com/google/osv-scalibr/semantic"
	_ "github.com/notaryproject/notation-core-go/signature/cose"
	_ "github.com/notaryproject/notation-go/verifier"
	_ "github.com/sigstore/sigstore-go/pkg/bundle"
	_ "github.com/sigstore/sigstore-go/pkg/verify"
	_ "github.com/yuin/goldmark"
)
