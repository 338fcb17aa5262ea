package config

import "github.com/atollregistry/atoll/cmd/atoll/input"

// watchSettings are those about backups and traces.
func watchSettings() []Setting {
	return []Setting{
		{"backup.to", input.File, "folder for backups on a schedule, which must exist, or s3://BUCKET/PREFIX; nodes may share one (default: no backups)"},
		{"backup.key-file", input.File, "file from 'atoll backup keygen' with the key that encrypts scheduled backups (default: no encryption)"},
		{"backup.every", input.Duration, "time between two backups"},
		{"backup.at", input.Text, "time of day of a backup, in UTC; the others follow from backup.every"},
		{"backup.keep", input.Number, "newest good scheduled backups to keep, whatever their age; as many out of turn stay beside them"},
		{"backup.keep-for", input.Duration, "time for which to keep all backups, whatever their number"},
		{"backup.reread", input.Duration, "time in which the blobs in the folder are compared with their digests once, a share with each backup; 0 for never"},
		{"backup.s3.endpoint", input.Text, "URL of the S3 server, like https://s3.example.net"},
		{"backup.s3.credentials-file", input.File, "file with aws_access_key_id and aws_secret_access_key"},
		{"backup.s3.ca", input.File, "file with the CA of the S3 server's certificate (default: those of the system)"},
		{"backup.s3.region", input.Text, "region of the bucket (default: as the server says)"},
		{"tracing.endpoint", input.Text, "URL of an OpenTelemetry collector for OTLP over HTTP, like http://localhost:4318 (default: no traces)"},
		{"tracing.percent", input.Number, "share of requests to trace, 0 to 100, the same on all nodes"},
		{"tracing.ca", input.File, "file with the CAs of the collector's certificate (default: those of the system)"},
	}
}
