package buckets

import (
	"net/http"

	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/s3/request"
)

// Settings reads or changes a bucket's settings for one authorized request.
type Settings struct {
	Req     *request.Request
	Catalog *catalog.Catalog
	Editor  catalog.Editor
}

// GetSetting returns a handler that sends a setting as it is stored.
func GetSetting(d *catalog.Document) func(Settings) error {
	return func(h Settings) error { return h.getSetting(d) }
}

// PutSetting returns a handler that validates and stores a setting.
func PutSetting(d *catalog.Document) func(Settings) error {
	return func(h Settings) error { return h.putSetting(d, nil) }
}

// DeleteSetting returns a handler that removes a setting.
func DeleteSetting(d *catalog.Document) func(Settings) error {
	return func(h Settings) error { return h.deleteSetting(d) }
}

// receiveSetting reads the request's body, for a bucket that must exist.
func (h Settings) receiveSetting() ([]byte, error) {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return nil, err
	}
	return h.Req.ReadDocument()
}

// edit describes the request as a change to a setting. A nil text removes the setting.
func (h Settings) edit(d *catalog.Document, text []byte) catalog.Edit {
	return catalog.Edit{By: h.Editor, Operation: h.Req.Op.Name, Bucket: h.Req.Bucket, Document: d, Text: text}
}

// putSetting stores the request's body as a setting. If the check function is not nil, it must accept the setting
// before the setting is stored.
func (h Settings) putSetting(d *catalog.Document, check func(parsed any) error) error {
	text, err := h.receiveSetting()
	var parsed any
	if err == nil {
		parsed, err = d.Parse(h.Req.Bucket, text)
	}
	if err == nil && check != nil {
		err = check(parsed)
	}
	if err != nil {
		return err
	}
	if d.Trim != nil {
		text = d.Trim(text)
	}
	if text == nil { // An empty setting is stored, whereas nil would remove the setting.
		text = []byte{}
	}
	if err := h.Catalog.Apply(h.Req.Context(), h.edit(d, text)); err != nil {
		return err
	}
	h.Req.W.WriteHeader(d.Status)
	return nil
}

// getSetting sends a setting.
func (h Settings) getSetting(d *catalog.Document) error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	text, err := h.Catalog.Read(h.Req.Context(), h.Req.Bucket, d)
	switch {
	case err != nil:
		return err
	case len(text) == 0:
		return d.Missing
	}
	media := d.MediaType
	if media == "" {
		media, text = "application/xml", request.NameEntities(text)
	}
	h.Req.W.Header().Set("Content-Type", media)
	_, _ = h.Req.W.Write(text) // This fails only if the client has disconnected.
	return nil
}

// deleteSetting removes a setting.
func (h Settings) deleteSetting(d *catalog.Document) error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	if err := h.Catalog.Apply(h.Req.Context(), h.edit(d, nil)); err != nil {
		return err
	}
	h.Req.W.WriteHeader(http.StatusNoContent)
	return nil
}
