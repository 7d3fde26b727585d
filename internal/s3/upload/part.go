package upload

import (
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Part is a stored part.
type Part struct {
	client.Part
	MD5      []byte
	Sum      string // checksum in the upload's algorithm, or in checksum.Default if the upload has none; may be empty
	Modified time.Time
}

// ETag returns the part's ETag.
func (p *Part) ETag() string { return hex.EncodeToString(p.MD5) }

// sumEscapes replaces the slashes in a base64 checksum, because a slash separates the fields of a
// record's key.
var (
	sumEscapes   = strings.NewReplacer("/", "_")
	sumUnescapes = strings.NewReplacer("_", "/")
)

// partName returns the name of a part's record.
func partName(id string, p *Part) (foci.Name, error) {
	text, err := p.MarshalText()
	key := fmt.Sprintf("%s%s/%05d/%x/%s/%s", parts, id, p.Number, p.MD5, sumEscapes.Replace(p.Sum), text)
	return foci.Name{Bucket: Reserved, Key: key}, err
}

// FitsRecord reports whether the part can be recorded for the upload with the given ID. The record's
// key lists all chunk manifests of the part, and a shared part can have many.
func (p *Part) FitsRecord(id string) bool {
	n, err := partName(id, p)
	return err == nil && len(n.Key) <= foci.MaxKeyLen
}

// parsePart parses the portion of a part record's key that follows the upload ID.
func parsePart(text string) (*Part, error) {
	fields := strings.Split(text, "/")
	if len(fields) != 4 {
		return nil, foci.Errorf(foci.Corrupt, "%q is not a valid part record", foci.Clip(text))
	}
	p := &Part{Sum: sumUnescapes.Replace(fields[2])}
	var err error
	if p.MD5, err = hex.DecodeString(fields[1]); err == nil {
		err = p.UnmarshalText([]byte(fields[3]))
	}
	if err != nil {
		return nil, foci.Errorf(foci.Corrupt, "%q is not a valid part record: %w", foci.Clip(text), err)
	}
	return p, nil
}
