package harbor

import (
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// HashQuery reads the hashes of robots and local users from Harbor's database. It can stand between double quotes in a shell.
//
// Users of a directory or an issuer must stay out: Harbor stores the hash of a fixed, publicly known password for them. Their comment
// tells them apart if only the environment has the auth_mode. Names are in hexadecimal, so that no format of psql quotes or splits them.
// Each row ends with the number of rows, which reveals a truncated file.
const HashQuery = `SELECT kind, id, encode(convert_to(name, 'UTF8'), 'hex') AS name, version, salt, hash,
  floor(extract(epoch FROM update_time) * 1000)::bigint AS updated, count(*) OVER () AS total
FROM (SELECT 'robot' AS kind, id, name, 'sha256' AS version, salt, secret AS hash, update_time FROM robot WHERE visible
  UNION ALL SELECT 'user', user_id, username, password_version, salt, password, update_time FROM harbor_user
  WHERE NOT deleted AND coalesce(comment, '') NOT IN ('from LDAP.', 'From UAA', 'By Authproxy', 'Onboarded via OIDC provider')
  AND (user_id = 1 OR NOT EXISTS (SELECT FROM properties WHERE k = 'auth_mode' AND v <> 'db_auth'))
) AS accounts WHERE hash <> '' AND salt <> '' ORDER BY kind, id`

// hashSchemes has the algorithm and the iterations for each password_version.
var hashSchemes = map[string]string{"sha1": "pbkdf2-sha1:4096", "sha256": "pbkdf2-sha256:4096", "pbkdf2_sha256": "pbkdf2-sha256:600000"}

var (
	psqlSeparator = regexp.MustCompile(` *[|,] *`)
	// psqlDecoration is an empty line, the header, the line below it, or the number of rows in any language.
	psqlDecoration = regexp.MustCompile(`^(|kind,id,name,version,salt,hash,updated,total|[-+]+|\(\d+[^,]*\))$`)
	saltAndHash    = regexp.MustCompile(`^[!-~]{1,64}:[0-9a-f]{32}$`)
	hashRowForm    = regexp.MustCompile(`^(robot|user),(\d{1,18}),((?:[0-9a-f]{2})+),([^,]*),([^,]+),([^,]+),(-?\d{0,18}),(\d{1,9})$`)
)

// Hashes are the hashes of Harbor's robots and local users. A nil one has none.
type Hashes struct {
	rows map[hashOwner]hashRow
}

type hashOwner struct {
	kind string
	id   int
}

type hashRow struct {
	owner hashOwner
	name  string
	// hash is in the form that atoll cluster apply takes.
	hash string
	// updated is when the account last changed, in milliseconds of the database's time zone.
	updated int64
	// total is how many rows the query has returned.
	total int
}

// ReadHashes reads what psql prints for HashQuery: aligned, unaligned or as CSV. Its errors quote nothing of the text.
func ReadHashes(text []byte) (*Hashes, error) {
	const remedy = "run the query of 'atoll image import --help' again, and save all that psql prints, without a pager"
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), text) // PowerShell writes UTF-16.
	if err != nil {
		return nil, fmt.Errorf("the file is not text: %s", remedy)
	}
	rows, total := map[hashOwner]hashRow{}, 0
	for i, line := range strings.Split(string(text), "\n") {
		line = psqlSeparator.ReplaceAllString(strings.TrimSpace(line), ",")
		if psqlDecoration.MatchString(line) {
			continue
		}
		row, err := parseHashRow(line)
		if err != nil {
			return nil, fmt.Errorf("line %d %w: %s", i+1, err, remedy)
		}
		if _, repeated := rows[row.owner]; repeated || len(rows) > 0 && row.total != total {
			return nil, fmt.Errorf("line %d is cut short, or is from another run of the query: %s", i+1, remedy)
		}
		rows[row.owner] = row
		total = row.total
	}
	switch {
	case len(rows) == 0:
		return nil, fmt.Errorf("the file has no hashes: %s", remedy)
	case len(rows) != total:
		return nil, fmt.Errorf("the file has %d of the query's %d rows: %s", len(rows), total, remedy)
	case !strings.HasSuffix(string(text), "\n") && total == 1: // The total itself may have lost digits.
		return nil, fmt.Errorf("the file ends within a line: %s", remedy)
	}
	return &Hashes{rows}, nil
}

func parseHashRow(line string) (hashRow, error) {
	columns := hashRowForm.FindStringSubmatch(line)
	if columns == nil {
		return hashRow{}, errors.New("is not a whole row of the query, with | or commas between its columns")
	}
	scheme, known := hashSchemes[columns[4]]
	if !known {
		return hashRow{}, errors.New("has a password version that this release of atoll does not know, so the query must leave that user out")
	}
	hash := scheme + ":" + columns[5] + ":" + columns[6]
	if !saltAndHash.MatchString(columns[5] + ":" + columns[6]) {
		return hashRow{}, errors.New("has a damaged salt or hash")
	}
	// hashRowForm has checked these four.
	id, _ := strconv.Atoi(columns[2])
	name, _ := hex.DecodeString(columns[3])
	updated, _ := strconv.ParseInt(columns[7], 10, 64)
	total, _ := strconv.Atoi(columns[8])
	return hashRow{hashOwner{columns[1], id}, string(name), hash, updated, total}, nil
}

// user returns a user's hash; empty for none. The name must agree too, since another Harbor has the same IDs.
func (h *Hashes) user(id int, name string) string {
	if row := h.row("user", id); row.name == name {
		return row.hash
	}
	return ""
}

// robot is like user. The API puts a configurable prefix before the name that the database has.
func (h *Hashes) robot(id int, name string) string {
	row := h.row("robot", id)
	if strings.HasSuffix(name, row.name) {
		return row.hash
	}
	return ""
}

// zoneStep divides the offsets of all time zones.
const zoneStep = 15 * time.Minute

// isCurrent reports whether an account's row has the time of its last change that the API tells. It then is neither outdated nor
// from another Harbor.
func (h *Hashes) isCurrent(kind string, id int, updated time.Time) bool {
	offset := updated.Sub(time.UnixMilli(h.row(kind, id).updated)).Abs()
	return updated.IsZero() || offset < 15*time.Hour && offset%zoneStep == 0
}

func (h *Hashes) row(kind string, id int) hashRow {
	if h == nil {
		return hashRow{}
	}
	return h.rows[hashOwner{kind, id}]
}
