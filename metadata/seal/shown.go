package seal

import "net/url"

const (
	// Hidden stands for a secret.
	Hidden = "(hidden)"
	// HiddenPath ends a URL of which only the host is shown.
	HiddenPath = "/" + Hidden
)

// ShownURL returns what people and logs get of a URL that is a secret. Many servers take their token in the path or the query.
func ShownURL(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return Hidden
	}
	host := u.Scheme + "://" + u.Host
	if text == host || text == host+"/" {
		return text
	}
	return host + HiddenPath
}
