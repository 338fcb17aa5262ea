package gateway

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/proto"
)

// forge signs any header and claims with any method and key.
func forge(t testing.TB, method jwt.SigningMethod, key any, header map[string]any, claims jwt.MapClaims) string {
	t.Helper()
	token := jwt.NewWithClaims(method, claims)
	maps.Copy(token.Header, header)
	text, err := token.SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// forgery is a token that differs from a valid one in one point.
type forgery struct {
	name  string
	token string
}

// forgeries makes tokens from a valid key; only the first is valid.
func forgeries(t testing.TB, key *proto.TokenKey, subject string, generation uint64, access []login.Access, now time.Time) []forgery {
	t.Helper()
	private := ed25519.NewKeyFromSeed(key.GetSeed())
	kid := strconv.FormatUint(uint64(key.GetId()), 10)
	good := func() (map[string]any, jwt.MapClaims) {
		return map[string]any{"typ": "at+jwt", "kid": kid}, jwt.MapClaims{
			"iss": "atoll", "aud": []string{"atoll"}, "sub": subject, "jti": "1", "amr": "password", "gen": generation, "access": access,
			"iat": now.Unix(), "nbf": now.Add(-time.Minute).Unix(), "exp": now.Add(time.Hour).Unix(),
		}
	}
	change := func(name string, change func(header map[string]any, claims jwt.MapClaims)) forgery {
		header, claims := good()
		change(header, claims)
		return forgery{name, forge(t, jwt.SigningMethodEdDSA, private, header, claims)}
	}
	claim := func(name string, value any) forgery {
		return change("claim "+name, func(_ map[string]any, claims jwt.MapClaims) {
			if claims[name] = value; value == nil {
				delete(claims, name)
			}
		})
	}
	header, claims := good()
	public := private.Public().(ed25519.PublicKey)
	spki, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	_, stranger, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	token := forge(t, jwt.SigningMethodEdDSA, private, header, claims)
	parts := strings.Split(token, ".")
	none := func(alg string) string {
		head, _ := json.Marshal(map[string]any{"alg": alg, "typ": "at+jwt", "kid": kid})
		return base64.RawURLEncoding.EncodeToString(head) + "." + parts[1] + "."
	}
	return []forgery{
		{"good", token},
		{"alg none", none("none")}, {"alg None", none("None")}, {"alg empty", none("")}, {"no signature", none("EdDSA")},
		{"no alg none library", forge(t, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, header, claims)},
		{"HS256 with the public key", forge(t, jwt.SigningMethodHS256, []byte(public), header, claims)},
		{"HS256 with the public key in DER", forge(t, jwt.SigningMethodHS256, spki, header, claims)},
		{"another key", forge(t, jwt.SigningMethodEdDSA, stranger, header, claims)},
		change("unknown kid", func(header map[string]any, _ jwt.MapClaims) { header["kid"] = "4000000000" }),
		change("kid too large", func(header map[string]any, _ jwt.MapClaims) { header["kid"] = "4294967297" }),
		change("kid is a path", func(header map[string]any, _ jwt.MapClaims) { header["kid"] = "../../dev/null" }),
		change("kid is a number", func(header map[string]any, _ jwt.MapClaims) { header["kid"] = 1 }),
		change("no kid", func(header map[string]any, _ jwt.MapClaims) { delete(header, "kid") }),
		change("no typ", func(header map[string]any, _ jwt.MapClaims) { delete(header, "typ") }),
		change("typ JWT", func(header map[string]any, _ jwt.MapClaims) { header["typ"] = "JWT" }),
		change("typ of refresh", func(header map[string]any, _ jwt.MapClaims) { header["typ"] = "rt+jwt" }),
		claim("iss", "atol"), claim("iss", nil), claim("aud", "other"), claim("aud", []string{"atoll", "other"}), claim("aud", nil),
		claim("aud", "atoll/refresh"), claim("sub", nil), claim("sub", "user:*"), claim("sub", "alice"), claim("sub", "group:team-a"), claim("jti", nil),
		claim("exp", nil), claim("exp", now.Add(-time.Second).Unix()), claim("nbf", nil), claim("nbf", now.Add(2*time.Minute).Unix()),
		claim("exp", "tomorrow"), claim("amr", "none"), claim("gen", generation+1), claim("gen", generation-1),
		claim("sub", "robot:"+strings.TrimPrefix(subject, "user:")), claim("amr", "htpasswd"), claim("sec", "x"),
		{"cut", token[:len(token)-2]}, {"longer", token + "AA"}, {"padded", token + "=="}, {"two parts", parts[0] + "." + parts[1]},
		{"four parts", token + ".x"}, {"other content", parts[0] + "." + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"user:root"}`)) + "." + parts[2]},
		{"too long", token + strings.Repeat("A", login.MaxTokenBytes)}, {"empty", ""}, {"dots", ".."}, {"rubbish", "rubbish"},
	}
}

func TestForgedTokens(t *testing.T) {
	s := startAuth(t)
	access := []login.Access{{Type: scopeRepository, Name: "a/app", Actions: []string{actionPull}}}
	s.push(user("alice"), "a/app", "blob")
	for i, f := range forgeries(t, s.accounts.keys[0], "user:alice", 1, access, time.Now()) {
		a := s.do("GET", "/v2/a/app/tags/list", "", bearer(f.token))
		switch {
		case i == 0 && a.StatusCode != 200:
			t.Fatalf("%s: %d %s", f.name, a.StatusCode, a.body)
		case i > 0 && (a.StatusCode != 401 || len(a.Header.Values("WWW-Authenticate")) != 1 || !strings.Contains(a.Header.Get("WWW-Authenticate"), `error="invalid_token"`)):
			t.Errorf("%s: %d %s %q", f.name, a.StatusCode, a.body, a.Header.Values("WWW-Authenticate"))
		}
	}
}
