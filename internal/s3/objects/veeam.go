package objects

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/buckets/objmeta"
)

// Veeam learns the capacity of a bucket by reading two virtual objects, which its Smart Object Storage API defines.
// Listings omit both objects.
const (
	veeamFolder   = ".system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/"
	veeamSystem   = veeamFolder + "system.xml"
	veeamCapacity = veeamFolder + "capacity.xml"
)

// GetOrReport handles GetObject, including Veeam's virtual objects.
func (h Reads) GetOrReport() error { return h.orVeeamReport(Reads.Get) }

// HeadOrReport handles HeadObject, including Veeam's virtual objects.
func (h Reads) HeadOrReport() error { return h.orVeeamReport(Reads.Head) }

func (h Reads) orVeeamReport(read func(Reads) error) error {
	switch isReport, err := h.wantsVeeamReport(); {
	case err != nil:
		return err
	case !isReport:
		return read(h)
	}
	text, err := h.veeamReport(h.Req.Context())
	if err != nil {
		return err
	}
	body := []byte(xml.Header + text)
	sum := md5.Sum(body)
	h.Req.W.Header().Set("Content-Type", "application/xml")
	h.Req.W.Header().Set("Etag", objmeta.Quoted(hex.EncodeToString(sum[:])))
	http.ServeContent(h.Req.W, h.Req.HTTP, "", h.Req.Now(), bytes.NewReader(body))
	return nil
}

// wantsVeeamReport reports whether the request gets a virtual object. A stored object with the same key takes precedence.
func (h Reads) wantsVeeamReport() (bool, error) {
	r := h.Req
	if r.Key != veeamSystem && r.Key != veeamCapacity || r.Query.Has("versionId") || h.Catalog.IsExport(r.Bucket) {
		return false, nil
	}
	if _, err := h.Catalog.LookUp(r.Context(), r.Name(), ""); foci.KindOf(err) != foci.NotFound {
		return false, nil // The ordinary read reports the object or the failure.
	}
	if err := h.Catalog.RequireBucket(r.Context(), r.Bucket); err != nil {
		return false, err
	}
	return h.Access.MayReadCapacity()
}

func (h Reads) veeamReport(ctx context.Context) (string, error) {
	if h.Req.Key == veeamSystem { // The API requires the quotes around the first two values.
		return `<SystemInfo><ProtocolVersion>"1.0"</ProtocolVersion><ModelName>"Foci ` + release.Version + `"</ModelName><ProtocolCapabilities>` +
			`<CapacityInfo>true</CapacityInfo><UploadSessions>false</UploadSessions><IAMSTS>false</IAMSTS></ProtocolCapabilities></SystemInfo>`, nil
	}
	usage, err := h.Session.Usage(ctx, h.Req.Bucket)
	if err != nil {
		return "", err
	}
	quota, err := h.Session.EffectiveQuota(ctx, h.Req.Bucket)
	if err != nil {
		return "", err
	}
	used, capacity := usage.TotalBytes(), quota.Bytes
	if capacity == 0 { // A tenant with a quota learns nothing about the cluster's disks.
		disks, err := h.Session.FreeSpace(ctx, h.Req.Bucket)
		if err != nil {
			return "", err
		}
		capacity = used + disks.Free + disks.Pending
	}
	const format = "<CapacityInfo><Capacity>%d</Capacity><Available>%d</Available><Used>%d</Used></CapacityInfo>"
	return fmt.Sprintf(format, capacity, max(capacity-used, 0), used), nil
}
