package upload

import (
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"slices"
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

	// MasterKey names the key under which [Store.AddPart] encrypts the part's record, or is empty. The digests of such
	// a part are in the record's metadata, and not in its name, because names are never encrypted and a checksum would
	// reveal short content.
	MasterKey string

	Record string // Record is the key of a listed part's record.
	Free   func() // Free, unless it is nil, frees the content of a new part that has no record yet.
}

// options returns the options with which the part's record is stored.
func (p *Part) options() client.PutOptions {
	if p.MasterKey == "" {
		return client.PutOptions{}
	}
	return client.PutOptions{Meta: client.Meta(slices.Concat(p.MD5, []byte(p.Sum))), Encryption: client.Encryption{Key: p.MasterKey}}
}

// readDigests sets the digests from the metadata of the part's record.
func (p *Part) readDigests(meta []byte) error {
	if len(meta) < md5.Size {
		return foci.Errorf(foci.Corrupt, "the record of part %d has no digests", p.Number)
	}
	p.MD5, p.Sum = meta[:md5.Size], string(meta[md5.Size:])
	return nil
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
	if p.MasterKey != "" {
		p = &Part{Part: p.Part}
	}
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

// listedPart returns the part that a listed record describes. hasMeta reports whether the listing includes metadata.
func listedPart(item *client.Item, prefix string, hasMeta bool) (*Part, error) {
	p, err := parsePart(strings.TrimPrefix(item.Key, prefix))
	if err != nil {
		return nil, err
	}
	p.Record, p.Modified = item.Key, item.Modified
	if !hasMeta || len(p.MD5) > 0 {
		return p, nil
	}
	return p, p.readDigests(item.Meta)
}
