package layout

import (
	"encoding/json"
	"fmt"

	"github.com/foci-store/foci"
)

// Format is the stored format of the layouts that this release serves. A release refuses a layout with a higher format, which
// keeps an old binary away from migrated data. Package migrate/layouts converts the lower formats.
//
// Format 7 is that of release 0.9.0. Format 8 adds post-quantum recovery keys. It also keeps 0.9.0 from serving the
// bucket ACLs and the restored clusters to which that release would grant more access.
const Format = 8

// firstWithoutFlags is the first format that sets only [StoredFormat.Number].
const firstWithoutFlags = 7

// StoredFormat is the part of an encoded layout that gives its format. The field names are part of the stored data.
type StoredFormat struct {
	Is1    bool  `json:"needs_release_with_object_model,omitempty"`               // Is1 is set in formats 1 to 6.
	Is2    bool  `json:"needs_release_with_encryption_and_object_lock,omitempty"` // Is2 is set in formats 2 to 6.
	Number uint8 `json:"needs_release_with_feature_level,omitempty"`              // Number is 0 below format 3.
	// Initial is the format with which the cluster was created. It is 0 unless that format is between 3 and 6.
	Initial uint8 `json:"initial_feature_level,omitempty"`
}

// IsBefore090 reports whether a release before 0.9.0 has written the layout.
func (l *Layout) IsBefore090() bool { return l.storedFormat().Number < firstWithoutFlags }

// ErrUnmigrated is the error for a request that has to wait until the keepers have committed a layout of the current [Format].
var ErrUnmigrated error = &foci.Error{
	Kind: foci.NotReady, Msg: "the upgrade has not finished: the layout still has the format of an earlier release",
	Fix: "upgrade and start the remaining nodes; if they are lost for good, run foci layout recover",
}

// storedFormat returns the encoding of the layout's format.
func (l *Layout) storedFormat() StoredFormat {
	if l.Unmigrated != nil {
		return *l.Unmigrated
	}
	return StoredFormat{Number: Format}
}

// unmigrated returns the value of [Layout.Unmigrated] for a decoded format.
func (f StoredFormat) unmigrated() *StoredFormat {
	if f == (StoredFormat{Number: Format}) {
		return nil
	}
	return &f
}

// Migrated returns the successor of l that has the current [Format]. The convert function changes the other fields.
func (l *Layout) Migrated(convert func(next *Layout)) (*Layout, error) {
	next := newDraft(l)
	convert(next.Layout)
	next.Unmigrated = nil
	return next.validated()
}

func (v *validator) checkFormat() error {
	switch f := v.Unmigrated; {
	case f == nil:
		return nil
	case f.Number > Format:
		return errNewerFormat(f.Number)
	case f.Number == Format, f.Initial > f.Number, f.Is2 && !f.Is1, f.Number != 0 && f.Is2 != v.IsBefore090():
		return foci.Errorf(foci.Invalid, "the fields that record the layout's format contradict each other")
	}
	return nil
}

// parseError explains why text is not a layout. If the text has a newer format, the error names that format.
func parseError(text []byte, err error) error {
	var f StoredFormat
	if json.Unmarshal(text, &f) == nil && f.Number > Format {
		return errNewerFormat(f.Number)
	}
	return invalid("not a layout", err)
}

func errNewerFormat(format uint8) error {
	return refuse(foci.Invalid, "layout", fmt.Sprintf("the layout has format %d, and this release reads formats up to %d", format, Format),
		"run a newer release, because an upgrade cannot be undone")
}
