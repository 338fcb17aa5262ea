package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/atollregistry/atoll/node/backup/place"
)

// BackupConfig is about backups that the node makes by itself.
type BackupConfig struct {
	// To is their folder or s3://BUCKET/PREFIX; empty for none. A folder is never created, since it may be a mount that is missing.
	To string `koanf:"to"`
	// KeyFile has the key that encrypts them; empty for none.
	KeyFile string   `koanf:"key-file"`
	S3      S3Config `koanf:"s3"`
	// Every is the time between two, and At the time of day of one of them, HH:MM in UTC.
	Every time.Duration `koanf:"every"`
	At    string        `koanf:"at"`
	// A backup stays while it is one of the newest Keep, or younger than KeepFor.
	Keep    int           `koanf:"keep"`
	KeepFor time.Duration `koanf:"keep-for"`
	// Reread is the time in which all blobs that a backup takes over from earlier ones are read again; 0 for never.
	Reread time.Duration `koanf:"reread"`
}

// S3Config says how to reach a bucket.
type S3Config struct {
	// Endpoint is the server's URL. Without a Region, the server is asked for it.
	Endpoint string `koanf:"endpoint"`
	Region   string `koanf:"region"`
	// CA is a file with authorities that are trusted beside the system's.
	CA string `koanf:"ca"`
	// CredentialsFile has an access key and its secret.
	CredentialsFile string `koanf:"credentials-file"`
}

const timeOfDay = "15:04"

// Next returns the first time of the schedule after a moment. It is the same on all nodes, and after every restart.
func (c BackupConfig) Next(after time.Time) time.Time {
	at, _ := time.Parse(timeOfDay, c.At) // validate has checked it
	offset := time.Duration(at.Hour())*time.Hour + time.Duration(at.Minute())*time.Minute
	return after.Add(-offset).Truncate(c.Every).Add(offset + c.Every).UTC()
}

func (c BackupConfig) validate(data []string) (faults []error) {
	if c == (BackupConfig{}) { // as the first release's programs leave it
		return nil
	}
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if place.IsS3(c.To) {
		if err := place.CheckS3(c.To, place.S3Config(c.S3)); err != nil {
			fault("backup.to: %w", err)
		}
	} else if c.To != "" && !filepath.IsAbs(c.To) {
		fault("backup.to: expected the absolute path of a folder, like /mnt/backup/atoll, or s3://BUCKET/PREFIX")
	}
	if below, err := filepath.Rel(c.To, c.KeyFile); c.To != "" && c.KeyFile != "" && err == nil && filepath.IsLocal(below) {
		fault("backup.key-file: %s is in the backups' folder, where it protects nothing: keep it elsewhere", c.KeyFile)
	}
	for _, dir := range data {
		dir, _ = filepath.Abs(dir) // validateData reports it
		if below, err := filepath.Rel(dir, c.To); err == nil && filepath.IsLocal(below) {
			fault("backup.to: %s is in the data folder, and would be lost with it: name a folder on another disk", c.To)
		}
	}
	if c.Every < time.Second {
		fault("backup.every: %s is less than a second; to make no backups, remove backup.to", c.Every)
	}
	if _, err := time.Parse(timeOfDay, c.At); err != nil {
		fault("backup.at: %q is not a time of day in UTC, like 02:00", c.At)
	}
	if c.Keep < 1 {
		fault("backup.keep: %d is less than 1: the last good backup always stays", c.Keep)
	}
	if c.KeepFor != 0 && c.KeepFor < c.Every {
		fault("backup.keep-for: %s is less than backup.every, and so keeps nothing: write days, like 180d, or 0", c.KeepFor)
	}
	if c.Reread < 0 {
		fault("backup.reread: %s is negative; 0 reads nothing again", c.Reread)
	}
	return faults
}

// BackupFolderError is how Config.Check reports a fault of the backups' folder. A node starts and reloads despite it.
type BackupFolderError struct{ error }

// checkFiles reads the key, and what it takes to reach a bucket. It asks no server.
func (c BackupConfig) checkFiles() error {
	if c.To == "" {
		return nil
	}
	p, err := place.Open(place.Config{Location: c.To, KeyFile: c.KeyFile, S3: place.S3Config(c.S3)})
	if err == nil {
		p.Close()
	}
	return err
}

// CheckFolder says why this user can't make backups in the folder, if they go to one.
func (c BackupConfig) CheckFolder() error {
	if c.To == "" || place.IsS3(c.To) {
		return nil
	}
	if _, err := os.Stat(c.To); os.IsNotExist(err) {
		return fmt.Errorf("folder %s does not exist: mount it, or create it for the node's user", c.To)
	}
	return checkWritable(c.To, true)
}
