package harbortest

import (
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
)

const csrfToken = "against-forgery"

// SetSecret lets a robot log in with a secret, in place of any earlier one.
func (s *Server) SetSecret(robot, secret string) { s.secrets.Store(robot, secret) }

// EndSessions ends all sessions and tokens.
func (s *Server) EndSessions() { s.sessions.Clear() }

// verify returns the name if the password is right.
func (s *Server) verify(name, password string) string {
	s.Hashed.Add(1)
	if secret, _ := s.secrets.Load(name); secret == password || password == Password && slices.Contains([]string{"admin", "lea", "robot$backup"}, name) {
		return name
	}
	return ""
}

// login returns who asks. A wrong password or an ended session is no error: it makes the request anonymous.
func (s *Server) login(q *http.Request) string {
	if name, password, ok := q.BasicAuth(); ok {
		return s.verify(name, password)
	}
	key := ""
	if cookie, err := q.Cookie("sid"); err == nil {
		key = cookie.Value
	} else if strings.HasPrefix(q.URL.Path, "/v2/") {
		key = strings.TrimPrefix(q.Header.Get("Authorization"), "Bearer ")
	}
	found, _ := s.sessions.Load(key)
	who, _ := found.(string)
	return who
}

// begin returns a new session or token.
func (s *Server) begin(who string) string {
	key := rand.Text()
	s.sessions.Store(key, who)
	return key
}

// serveLogin is the login of the web UI, which robots can't use.
func (s *Server) serveLogin(w http.ResponseWriter, q *http.Request) {
	w.Header().Set("X-Harbor-CSRF-Token", csrfToken)
	name := q.PostFormValue("principal")
	switch _, err := q.Cookie("_gorilla_csrf"); {
	case q.Method != http.MethodPost:
		http.SetCookie(w, &http.Cookie{Name: "_gorilla_csrf", Value: csrfToken, Path: "/", Secure: true})
		w.WriteHeader(http.StatusNotFound)
	case err != nil || q.Header.Get("X-Harbor-CSRF-Token") != csrfToken:
		Refuse(w, http.StatusForbidden, "the token against forgery is missing")
	case strings.HasPrefix(name, "robot$") || s.verify(name, q.PostFormValue("password")) == "":
		w.WriteHeader(http.StatusUnauthorized)
	default:
		http.SetCookie(w, &http.Cookie{Name: "sid", Value: s.begin(name), Path: "/", Secure: true})
	}
}
