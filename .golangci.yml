# A small set, each member with its reason. Run it as CI does:
#   go run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0 run
version: "2"

run:
  timeout: 10m

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

linters:
  default: none
  enable:
    - depguard     # libraries stay in the one place that knows them
    - errcheck     # an unchecked error from a disk is lost data
    - errorlint    # errors are wrapped on their way up, so == and type switches miss them
    - gocritic     # only for the rules in cmd/internal/lintrules
    - govet        # what the Go team found to be wrong most of the time
    - ineffassign  # a value that nobody reads is a mistake or noise
    - nolintlint   # whoever silences a linter names it and says why
    - revive       # exported names are documented
    - staticcheck  # bugs, and use of what is deprecated
    - unused       # dead code is misleading code

  settings:
    depguard:
      # The arrows between our own packages are checked by cmd/atoll/imports_test.go.
      rules:
        raft:
          list-mode: lax
          files: ["!**/consensus/*.go", "!**/consensus/internal/*/*.go"]
          deny:
            - {pkg: github.com/hashicorp/raft, desc: "only consensus knows Raft"}
            - {pkg: github.com/hashicorp/raft-boltdb, desc: "only consensus knows Raft"}
            - {pkg: github.com/hashicorp/raft-autopilot, desc: "only consensus knows Raft"}
        reedsolomon:
          list-mode: lax
          files: ["!**/blobstore/layout/erasure.go"]
          deny:
            - {pkg: github.com/klauspost/reedsolomon, desc: "only blobstore/layout/erasure.go knows the code"}
        bbolt:
          list-mode: lax
          files: ["!**/metadata/internal/state/*.go", "!**/metadata/*_test.go", "!**/consensus/internal/logstore/*.go", "!**/consensus/machine_test.go", "!**/consensus/anchor/*.go", "!**/cmd/performance/scalebytes.go"] # The last only counts pages.
          deny:
            - {pkg: go.etcd.io/bbolt, desc: "only metadata/internal/state, the log store of consensus and consensus/anchor know bbolt"}
        configuration:
          list-mode: lax
          files: ["!**/cmd/atoll/config/*.go"]
          deny:
            - {pkg: github.com/knadh/koanf, desc: "only cmd/atoll/config merges flags, environment and files"}
        commands:
          list-mode: lax
          files: ["!**/cmd/atoll/*.go", "!**/cmd/atoll/**/*.go"]
          deny:
            - {pkg: github.com/spf13, desc: "only cmd/atoll has commands with flags"}
        ldap:
          list-mode: lax
          files: ["!**/gateway/access/directory/*.go", "!**/metadata/policy/dn.go"] # The policy only parses the names of groups.
          deny:
            - {pkg: github.com/go-ldap, desc: "only gateway/access/directory asks directories"}
        backups:
          list-mode: lax
          files: ["!**/node/backup/place/*.go", "!**/node/nodetest/s3test/*.go"]
          deny:
            - {pkg: github.com/minio, desc: "only node/backup/place knows S3"}
            - {pkg: filippo.io/age, desc: "only node/backup/place encrypts backups"}
        clients:
          list-mode: lax
          files: ["!**/*_test.go", "!**/*test/*.go", "!**/cmd/screenshots/*.go", "!**/cmd/performance/containerd.go"]
          deny:
            - {pkg: github.com/letsencrypt/pebble, desc: "an authority, for tests"}
            - {pkg: github.com/miekg/dns, desc: "a name server, for tests"}
            - {pkg: github.com/google/go-containerregistry, desc: "a client, for tests"}
            - {pkg: github.com/containerd/containerd, desc: "a client, for tests"}
            - {pkg: github.com/regclient/regclient, desc: "a client, for tests"}
            - {pkg: github.com/cloudevents, desc: "a receiver, for tests"}
            - {pkg: github.com/chromedp, desc: "a browser, for tests"}
            - {pkg: go.uber.org/goleak, desc: "for tests"}
            - {pkg: testing, desc: "for tests"}
        checker:
          list-mode: lax
          files: ["!**/jepsen/**/*.go"]
          deny:
            - {pkg: github.com/anishathalye/porcupine, desc: "histories are judged in jepsen"}
        logging:
          list-mode: lax
          files: ["!**/consensus/hclog.go"]  # hclog wants one in its interface
          deny:
            - {pkg: log$, desc: "loggers are zerolog's and passed by value"}
            - {pkg: log/slog, desc: "loggers are zerolog's and passed by value"}
            - {pkg: github.com/rs/zerolog/log, desc: "no global logger"}
    errcheck:
      exclude-functions:
        # Writing to people, to a buffer or to a table that Flush speaks for.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # Closing what was only read, or what has failed already.
        - (*os.File).Close
        - (net.Conn).Close
        - (*net.conn).Close
        - (*crypto/tls.Conn).Close
        - (*github.com/go-ldap/ldap/v3.Conn).Close
        - (net.Listener).Close
        - (*net/http.Server).Close
        - (io.Closer).Close
        - (io.ReadCloser).Close
        - golang.org/x/sys/unix.Close
        # A client that has gone does not read the answer.
        - (net/http.ResponseWriter).Write
        - os.Remove
    gocritic:
      disable-all: true
      enabled-checks: [ruleguard]
      settings:
        ruleguard:
          rules: ${base-path}/cmd/internal/lintrules/rules.go
          failOn: all
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
          arguments: [disableStutteringCheck]  # audit.AuditLog is the audit log, not a Log of anything
        - name: package-comments
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1016", "-QF*"]  # revive checks comments; the rest is taste

  exclusions:
    generated: strict
    rules:
      # A constant in a documented block may be described in its own form.
      - linters: [revive]
        text: comment on exported const .* should be of the form
      # Tests say which very error they want.
      - path: _test\.go
        linters: [errorlint]
      # A Close in a test is tidying up.
      - path: _test\.go
        linters: [errcheck]
        text: (Close|Deadline|Shutdown)

formatters:
  enable:
    - gofmt
