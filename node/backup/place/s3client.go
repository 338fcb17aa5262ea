package place

import (
	"cmp"
	"context"
	"crypto/fips140"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

const (
	s3Scheme = "s3://"

	connectTimeout = 15 * time.Second
	// stallTimeout is how long a connection may be silent. Some servers copy all parts of an upload before they answer.
	stallTimeout = 2 * time.Minute
	// A request that may yet work is repeated after firstPause, then twice as long each time up to lastPause, for patience in all.
	firstPause, lastPause, patience = 250 * time.Millisecond, 30 * time.Second, 5 * time.Minute
	// firstTries is how often a server is tried that has never answered: its address is probably wrong.
	firstTries = 3
)

// S3Config says how to reach a bucket.
type S3Config struct {
	// Endpoint is the server's URL. Without a Region, the server is asked for it.
	Endpoint, Region string
	// CA is a file with authorities that are trusted beside the system's.
	CA string
	// CredentialsFile has an access key and its secret.
	CredentialsFile string
}

// CheckS3 says what is wrong with a location in a bucket and its settings, without reading any file. It quotes no secret.
func CheckS3(location string, cfg S3Config) error {
	_, _, _, err := parseS3(location, cfg)
	return err
}

func parseS3(location string, cfg S3Config) (bucket, prefix string, endpoint *url.URL, err error) {
	bucket, prefix, _ = strings.Cut(location[len(s3Scheme):], "/")
	endpoint, err = url.Parse(cfg.Endpoint)
	switch prefix = strings.Trim(prefix, "/"); {
	case s3utils.CheckValidBucketName(bucket) != nil || strings.ContainsAny(bucket, ":@"):
		err = errors.New("expected s3://BUCKET/PREFIX with a valid name of a bucket; the server and the credentials are given apart")
	case prefix != "" && !fs.ValidPath(prefix):
		err = fmt.Errorf("the prefix %q has an empty element, or . or ..: write it like atoll/prod", prefix)
	case cfg.Endpoint == "":
		err = errors.New("S3 needs the server's URL, like https://s3.example.net: give --s3-endpoint, or backup.s3.endpoint for the schedule")
	case err != nil || endpoint.Host == "" || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.User != nil ||
		strings.Trim(endpoint.Path, "/") != "" || endpoint.RawQuery != "":
		err = errors.New("the S3 endpoint is not a URL like https://s3.example.net:9000, without a login and without a bucket")
	case cfg.CredentialsFile == "":
		err = errors.New("S3 needs an access key: give --s3-credentials-file, or backup.s3.credentials-file for the schedule")
	case prefix != "":
		prefix += "/"
	}
	return bucket, prefix, endpoint, err
}

func openBucket(location string, cfg S3Config, at time.Time, network dial.Network, watchdog *flow.Watchdog) (*bucket, error) {
	name, prefix, endpoint, err := parseS3(location, cfg)
	if err != nil {
		return nil, err
	}
	login, err := readCredentials(cfg.CredentialsFile)
	if err != nil {
		return nil, fmt.Errorf("read the S3 credentials file: %w", err)
	}
	transport, err := newTransport(cfg.CA, network)
	if err != nil {
		return nil, fmt.Errorf("read the S3 CA: %w", err)
	}
	// The library's second try is for a bucket in another region. Its pauses end after seconds, so the others are made here.
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds: login, Secure: endpoint.Scheme == "https", Transport: bodyGuard{transport, watchdog}, Region: cfg.Region, MaxRetries: 2,
	})
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint %s: %w", endpoint, err)
	}
	// For Amazon, the library would otherwise call another host than the given one, which a firewall or a VPC endpoint may not allow.
	client.SetS3EnableDualstack(strings.Contains(endpoint.Host, ".dualstack."))
	return &bucket{client: client, transport: transport, name: name, prefix: prefix, at: at, partBytes: partBytes}, nil
}

// minApprovedSecret is the shortest key of HMAC that FIPS 140-3 approves. With a shorter one, crypto/hmac may panic.
const minApprovedSecret = 14

var trailingComment = regexp.MustCompile(`\s[#;]\s.*`)

// readCredentials reads a file as the AWS command line, s3cmd or rclone has it, or one with variables for a shell.
func readCredentials(path string) (*credentials.Credentials, error) {
	text, err := textfile.ReadText(path)
	if err != nil {
		return nil, err
	}
	profiles, profile := map[string]map[string]string{}, "default"
	for line := range strings.Lines(text) {
		line = strings.TrimPrefix(strings.TrimSpace(trailingComment.ReplaceAllString(line, "")), "export ")
		if name, value, found := strings.Cut(line, "="); strings.HasPrefix(line, "[") {
			profile = strings.Trim(line, "[] ")
		} else if found && !strings.ContainsAny(line[:1], "#;") {
			if profiles[profile] == nil {
				profiles[profile] = map[string]string{}
			}
			name = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(name)), "aws_")
			profiles[profile][name] = strings.Trim(textfile.Trim(value), `"'`) // The file may be one for a shell.
		}
	}
	values := profiles["default"]
	for _, only := range profiles {
		if len(profiles) == 1 {
			values = only
		}
	}
	id, secret := cmp.Or(values["access_key_id"], values["access_key"]), cmp.Or(values["secret_access_key"], values["secret_key"])
	if id == "" || secret == "" {
		return nil, fmt.Errorf("%s needs the lines 'aws_access_key_id = ...' and 'aws_secret_access_key = ...', below [default] if it has several profiles", path)
	}
	if slices.ContainsFunc([]string{id, secret, values["session_token"]}, textfile.IsQuoted) {
		return nil, fmt.Errorf("a value in %s %w", path, textfile.ErrQuoted)
	}
	if fips140.Enforced() && len(secret) < minApprovedSecret {
		return nil, fmt.Errorf("the secret in %s is too short for GODEBUG=fips140=only: use one of %d characters or more", path, minApprovedSecret)
	}
	return credentials.NewStaticV4(id, secret, values["session_token"]), nil
}

func newTransport(caFile string, network dial.Network) (*http.Transport, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		ca, err := textfile.ReadCA(caFile)
		if err != nil {
			return nil, err
		}
		if config.RootCAs, err = x509.SystemCertPool(); err != nil {
			config.RootCAs = x509.NewCertPool()
		}
		config.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	connect := network.Within(connectTimeout)
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, TLSHandshakeTimeout: connectTimeout,
		MaxIdleConnsPerHost: 16, IdleConnTimeout: time.Minute, DisableCompression: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := connect(ctx, network, address)
			if err != nil {
				return nil, err
			}
			meter := flow.NewMeter(conn)
			meter.Arm(stallTimeout)
			return watchedConn{conn, meter}, nil
		},
	}, nil
}

// watchedConn fails once neither direction has moved for stallTimeout.
type watchedConn struct {
	net.Conn
	meter *flow.Meter
}

func (c watchedConn) Read(p []byte) (int, error)  { return c.meter.Read(p) }
func (c watchedConn) Write(p []byte) (int, error) { return c.meter.Write(p) }

func (c watchedConn) Close() error {
	c.meter.Disarm()
	return c.Conn.Close()
}

// retry repeats a request while the server is throttling or out of reach, and explains its last error.
func (b *bucket) retry(ctx context.Context, what string, request func() error) error {
	began := time.Now()
	for try := 1; ; try++ {
		err := request()
		if err == nil || answerOf(err).StatusCode != 0 {
			b.answered.Store(true)
		}
		if err == nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		if !isTransient(err) || time.Since(began) > patience || try == firstTries && !b.answered.Load() {
			return b.explain(what, err)
		}
		wait := loop.Backoff{First: firstPause, Max: lastPause}.After(try)
		if err := loop.Sleep(ctx, wait/2+rand.N(wait)); err != nil {
			return err
		}
	}
}

// answerOf returns the server's refusal in an error; the zero value if there is none.
func answerOf(err error) minio.ErrorResponse {
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	return answer
}

func isTransient(err error) bool {
	if answer := answerOf(err); answer.StatusCode != 0 {
		return answer.StatusCode >= 500 && answer.StatusCode != http.StatusNotImplemented && answer.StatusCode != http.StatusInsufficientStorage ||
			answer.StatusCode == http.StatusRequestTimeout || answer.StatusCode == http.StatusTooManyRequests ||
			slices.Contains([]string{"SlowDown", "RequestTimeout", "InternalError", "IncompleteBody", "BadDigest"}, answer.Code)
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted || errors.Is(err, http.ErrSchemeMismatch) {
		return false
	}
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF)
}

// explain says what a request has failed on, and what to do.
func (b *bucket) explain(what string, err error) error {
	answer, advice := answerOf(err), "check the endpoint, and that the server runs"
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case errors.Is(err, ErrUnreadable):
		return fmt.Errorf("%s: %w", what, err)
	case isMissing(err):
		return fmt.Errorf("%s: %w", what, fs.ErrNotExist)
	case untrusted:
		advice = "give the server's CA with --s3-ca, or as backup.s3.ca for the schedule"
	case answer.Code == minio.NoSuchBucket:
		advice = "create the bucket " + b.name + ", or correct its name"
	case answer.Code == "RequestTimeTooSkewed":
		advice = "set this machine's clock"
	case answer.Code == minio.AuthorizationHeaderMalformed || answer.StatusCode == http.StatusMovedPermanently:
		advice = "give the bucket's region with --s3-region, or as backup.s3.region for the schedule"
	case answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized:
		advice = "check the credentials file, what its key may do in the bucket, and the bucket's quota"
	case answer.StatusCode != 0:
		advice = fmt.Sprintf("the server has answered %d %s", answer.StatusCode, answer.Code)
	}
	return fmt.Errorf("%w at %s: %s: %w (%s)", ErrUnreachable, b.client.EndpointURL().Host, what, err, advice)
}
