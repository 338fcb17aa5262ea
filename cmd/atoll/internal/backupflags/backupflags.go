// Package backupflags has the flags of all commands that read or write backups.
package backupflags

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/node/backup"
)

// Flags say how to get at backups.
type Flags struct {
	given backup.Location
	at    input.Moment
}

// Add adds the flags to those of a command.
func (f *Flags) Add(flags *pflag.FlagSet) {
	flags.StringVar(&f.given.KeyFile, "key-file", "", "`FILE` from 'atoll backup keygen', for encrypted backups")
	flags.StringVar(&f.given.S3.Endpoint, "s3-endpoint", "", "`URL` of the S3 server, like https://s3.example.net")
	flags.StringVar(&f.given.S3.CredentialsFile, "s3-credentials-file", "", "`FILE` with aws_access_key_id and aws_secret_access_key")
	flags.StringVar(&f.given.S3.CA, "s3-ca", "", "trust the CA in `FILE` for the S3 server's certificate")
	flags.StringVar(&f.given.S3.Region, "s3-region", "", "`REGION` of the bucket, if the server does not tell it")
}

// AddForReading is Add for a command that only reads backups.
func (f *Flags) AddForReading(flags *pflag.FlagSet) {
	f.Add(flags)
	flags.Var(&f.at, "at", "read a bucket with versioning as it was at this `TIME`, or so long ago")
}

// Given reports whether any of the flags has a value.
func (f *Flags) Given() bool { return f.given != backup.Location{} || !f.at.IsZero() }

// Location returns the location of a path. For a bucket, the variables of the settings backup.s3.* stand in for flags that are missing.
func (f *Flags) Location(path string) (backup.Location, error) {
	l := f.given
	l.Path = path
	l.At = f.at.Time
	switch {
	case !l.IsS3() && l.S3 != backup.Location{}.S3:
		return l, fmt.Errorf("%s is a folder of this machine, so the flags for S3 don't apply: write s3://BUCKET/PREFIX", path)
	case !l.IsS3():
		return l, input.CheckPath(path)
	}
	for variable, value := range map[string]*string{
		"ENDPOINT": &l.S3.Endpoint, "CREDENTIALS_FILE": &l.S3.CredentialsFile, "CA": &l.S3.CA, "REGION": &l.S3.Region,
	} {
		*value = cmp.Or(*value, os.Getenv("ATOLL_BACKUP_S3_"+variable))
	}
	return l, nil
}
