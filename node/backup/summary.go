package backup

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/atollregistry/atoll/node/backup/place"
)

// maxSummaryBytes is more than a summary with all its faults has.
const maxSummaryBytes = 16 << 20

var errSummary = errors.New(backupFile + " is damaged or unreadable")

// readSummary reads backup.json. Errors: fs.ErrNotExist, errSummary, and those of a place that can't be read.
func readSummary(ctx context.Context, p *place.Place) (summary BackupSummary, err error) {
	content, _, err := p.Read(ctx, backupFile)
	if err == nil {
		defer content.Close()
		summary, err = decodeSummary(content)
	}
	if errors.Is(err, place.ErrUnreadable) || err != nil && isDamage(ctx, err) {
		return BackupSummary{}, fmt.Errorf("%w: %w", errSummary, err)
	}
	return summary, err
}

// summaryFile is the content of backup.json.
type summaryFile struct {
	BackupSummary
	// Checksum finds the damage that leaves valid JSON. Releases up to 0.5.0 wrote none.
	Checksum string `json:"checksum"`
}

func encodeSummary(summary BackupSummary) ([]byte, error) {
	encoded, err := json.Marshal(summary)
	if err != nil {
		return nil, err
	}
	checksum, err := summaryChecksum(encoded)
	if err != nil {
		return nil, err
	}
	encoded, err = json.MarshalIndent(summaryFile{BackupSummary: summary, Checksum: checksum}, "", "  ")
	return append(encoded, '\n'), err
}

func decodeSummary(content io.Reader) (BackupSummary, error) {
	encoded, err := io.ReadAll(io.LimitReader(content, maxSummaryBytes))
	if err != nil {
		return BackupSummary{}, err
	}
	var file summaryFile
	if err := json.Unmarshal(encoded, &file); err != nil {
		return BackupSummary{}, err
	}
	checksum, err := summaryChecksum(encoded)
	if err != nil {
		return BackupSummary{}, err
	}
	if file.Checksum != "" && file.Checksum != checksum {
		return BackupSummary{}, errors.New("its content does not match its checksum")
	}
	return file.BackupSummary, nil
}

// summaryChecksum covers all other fields, also those of later releases, in whatever order and indentation.
func summaryChecksum(encoded []byte) (string, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(encoded, &fields); err != nil {
		return "", err
	}
	delete(fields, "checksum")
	sorted, err := json.Marshal(fields)
	return fmt.Sprintf("sha256:%x", sha256.Sum256(sorted)), err
}
