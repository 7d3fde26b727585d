package lookup

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// This file decides between 403 and 404 for a read of a missing key. As in AWS, the status depends on the right to list
// the key, and not on the right to read it. Reads of a specific version are not affected.

// ReadsObject reports whether the request reads the content or the description of its object.
func (f *Finder) ReadsObject() bool {
	call := f.Req.Op.Name
	return call == "GetObject" || call == "HeadObject" || call == "GetObjectAttributes"
}

// HideAbsence replaces the NoSuchKey error of an allowed read with AccessDenied, unless the client may learn that the
// key is missing. The holder of a share link already knows that the object once existed. Other errors are returned
// unchanged.
//
// A website reports a page as missing if its visitor would be allowed to read that page, because browsers and routing
// rules need the status 404. This does not apply if the right to read depends on the object's tags, because the
// difference between 403 and 404 would then reveal private pages.
func (f *Finder) HideAbsence(n foci.Name, err error) error {
	if !errors.Is(err, s3err.NoSuchKey) || f.Req.Client.IsShareLink() || f.Website && !f.Access.DependsOnObject(n) {
		return err
	}
	if denial := f.Access.MayLearnOfAbsence(n); denial != nil {
		return denial
	}
	return err
}

// RevealAbsence replaces the AccessDenied error of a refused read with NoSuchKey, if the key is missing and the client
// may learn that. The id argument is the version ID in the request, or "". Other errors are returned unchanged.
func (f *Finder) RevealAbsence(n foci.Name, id string, denial error) error {
	if id != "" || !errors.Is(denial, s3err.AccessDenied) || f.Access.MayLearnOfAbsence(n) != nil {
		return denial
	}
	_, err := f.Catalog.LookUp(f.Req.Context(), n, "")
	if foci.KindOf(err) != foci.NotFound {
		return denial
	}
	return f.NotFound(n, "", err)
}
