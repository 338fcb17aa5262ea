package findings

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/package-url/packageurl-go"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

const (
	// vexPredicate may be followed by a version.
	vexPredicate = "https://openvex.dev/ns"
	// maxJustification bounds a justification, in characters.
	maxJustification = 300
	// maxDocumentValues bounds the values of JSON in a document. Once parsed, a value of three bytes can take hundreds.
	maxDocumentValues = 200_000
)

// vexStatuses has those first that leave a finding.
var vexStatuses = []string{"affected", "under_investigation", "fixed", "not_affected"}

// vexStatement is one of an OpenVEX document, of version 0.2 or 0.0.1.
type vexStatement struct {
	Vulnerability vexName      `json:"vulnerability"`
	Products      []vexProduct `json:"products"`
	// Subcomponents is where version 0.0.1 has them.
	Subcomponents []vexName `json:"subcomponents"`
	Status        string    `json:"status"`
	Justification string    `json:"justification"`
	Impact        string    `json:"impact_statement"`
	Timestamp     time.Time `json:"timestamp"`
	LastUpdated   time.Time `json:"last_updated"`
}

// vexName is a vulnerability, a product or a part of one.
type vexName struct {
	ID          string            `json:"@id"`
	Name        string            `json:"name"`
	Aliases     []string          `json:"aliases"`
	Identifiers map[string]string `json:"identifiers"`
	Hashes      map[string]string `json:"hashes"`
}

// UnmarshalJSON also takes a plain string, as version 0.0.1 has it.
func (n *vexName) UnmarshalJSON(text []byte) error {
	if len(text) > 0 && text[0] == '"' {
		return json.Unmarshal(text, &n.ID)
	}
	type fields vexName
	return json.Unmarshal(text, (*fields)(n))
}

// vexProduct is an image, and the packages in it that a statement is about. Those have no parts of their own.
type vexProduct struct {
	vexName
	parts struct {
		Subcomponents []vexName `json:"subcomponents"`
	}
}

// UnmarshalJSON also takes a plain string.
func (p *vexProduct) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, &p.vexName); err != nil || text[0] == '"' {
		return err
	}
	return json.Unmarshal(text, &p.parts)
}

// parseVEX returns the statements of the OpenVEX document in an in-toto statement, each with its time in Timestamp.
func parseVEX(attested []byte) ([]vexStatement, error) {
	if bytes.Count(attested, []byte(",")) >= maxDocumentValues {
		return nil, fmt.Errorf("it has more than %d values", maxDocumentValues)
	}
	var envelope struct {
		Predicate struct {
			Timestamp  time.Time      `json:"timestamp"`
			Statements []vexStatement `json:"statements"`
		} `json:"predicate"`
	}
	if err := json.Unmarshal(attested, &envelope); err != nil {
		return nil, err
	}
	document := envelope.Predicate
	for i := range document.Statements {
		s := &document.Statements[i]
		switch s.Timestamp = cmp.Or(s.LastUpdated, s.Timestamp, document.Timestamp); {
		case !slices.Contains(vexStatuses, s.Status):
			return nil, errors.New("a statement has no known status")
		case s.Status == "not_affected" && s.Justification == "" && s.Impact == "":
			return nil, errors.New("a statement says not_affected without a justification")
		case s.Timestamp.IsZero():
			return nil, errors.New("a statement has no timestamp")
		}
	}
	return document.Statements, nil
}

// ids returns the names of the statement's vulnerability.
func (s *vexStatement) ids() []string {
	return append([]string{cmp.Or(s.Vulnerability.Name, s.Vulnerability.ID)}, s.Vulnerability.Aliases...)
}

// covers reports whether the statement is about a finding's package in the image with one of some digests. Names don't count, since
// they change when an image is promoted. A statement without products is about the image that it was signed for.
func (s *vexStatement) covers(finding *vulnerabilities.Finding, digests ...string) bool {
	inParts := func(parts []vexName) bool {
		return len(parts) == 0 || slices.ContainsFunc(parts, func(part vexName) bool { return part.isPackageOf(finding) })
	}
	isImage := func(product vexProduct) bool {
		return slices.ContainsFunc(digests, product.hasDigest) && inParts(product.parts.Subcomponents)
	}
	return inParts(s.Subcomponents) && (len(s.Products) == 0 || slices.ContainsFunc(s.Products, isImage))
}

func (n vexName) hasDigest(digest string) bool {
	algorithm, sum, _ := strings.Cut(digest, ":")
	for _, id := range []string{n.ID, n.Identifiers["purl"]} {
		id, _, _ = strings.Cut(strings.ReplaceAll(strings.ToLower(id), "%3a", ":"), "?")
		if id == digest || strings.HasSuffix(id, "@"+digest) {
			return true
		}
	}
	return strings.EqualFold(n.Hashes[strings.Replace(algorithm, "sha", "sha-", 1)], sum)
}

// isPackageOf reports whether a package URL names a finding's package or its source, in that version if it has one.
func (n vexName) isPackageOf(finding *vulnerabilities.Finding) bool {
	purl, err := packageurl.FromString(cmp.Or(n.Identifiers["purl"], n.ID))
	if err != nil {
		return false
	}
	name, version := purl.Name, purl.Version
	switch {
	case purl.Type == packageurl.TypeMaven:
		name = purl.Namespace + ":" + name
	case purl.Type == packageurl.TypePyPi:
		name = strings.NewReplacer("_", "-", ".", "-").Replace(name)
	case purl.Namespace != "" && !slices.Contains([]string{packageurl.TypeDebian, packageurl.TypeApk, packageurl.TypeRPM}, purl.Type):
		name = purl.Namespace + "/" + name
	}
	if epoch, _ := strconv.Atoi(purl.Qualifiers.Map()["epoch"]); epoch > 0 {
		version = strconv.Itoa(epoch) + ":" + version
	}
	own := finding.Package
	if purl.Type == packageurl.TypePyPi {
		own = strings.NewReplacer("_", "-", ".", "-").Replace(own)
	}
	bare := func(version string) string { return strings.TrimPrefix(strings.TrimPrefix(version, "v"), "go") }
	return (strings.EqualFold(name, own) || name == finding.Source) && (purl.Version == "" || bare(version) == bare(finding.Version))
}

// shown returns the statement as the API has it.
func (s *vexStatement) shown(signer string) *vulnerabilities.Statement {
	why := []rune(cmp.Or(s.Justification, s.Impact))
	return &vulnerabilities.Statement{Status: s.Status, Justification: string(why[:min(len(why), maxJustification)]), Signer: signer, Time: s.Timestamp.UTC()}
}
