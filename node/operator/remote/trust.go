package remote

import (
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// TrustFile returns where 'atoll trust' puts the CA of a host for a client program. settings is /etc, or a user's folder for settings.
func TrustFile(settings, program, host string) string {
	host = strings.TrimSuffix(host, ":443")
	if runtime.GOOS == "windows" { // File names have no colons there.
		host = strings.ReplaceAll(host, ":", "")
	}
	return filepath.Join(settings, program, "certs.d", host, "atoll-ca.crt")
}

// installedCA returns the file that 'atoll trust' has written for a registry, or nothing. The user's own comes first.
func installedCA(server string) string {
	address, err := url.Parse(server)
	if err != nil {
		return ""
	}
	var folders []string
	if own, err := os.UserConfigDir(); err == nil {
		folders = append(folders, own)
	}
	if runtime.GOOS != "windows" { // Any user can create that folder there.
		folders = append(folders, "/etc")
	}
	for _, folder := range folders {
		path := TrustFile(folder, "atoll", address.Host)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}
