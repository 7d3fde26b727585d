package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/mediatype"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/access"
)

// uploadHandlers stores the files that the browser uploads.
//
// An upload takes two requests to the same address. A GET checks whether the upload can succeed, and a POST
// sends the file as its body. Unless the user has agreed to replace an object, the put is conditional, so
// an object that appears between the two requests is not overwritten.
type uploadHandlers struct {
	viewer *viewer
	policy *policy
}

func (h *uploadHandlers) route(rt *router) {
	rt.page("/buckets/upload", h.checkUpload)
	rt.stream("POST /buckets/upload", h.uploadObject)
}

// uploadReply is the response to both requests. Its HTTP status is always 200, because the page shows the
// outcome next to the file, and a browser would log any other status as an error of the page.
type uploadReply struct {
	Outcome string `json:"outcome"`
	Message string `json:"message"`
}

// The outcomes in an uploadReply.
const (
	uploadReady  = "ready"  // The browser may send the file.
	uploadExists = "exists" // The user must agree to replace the object.
	uploadStored = "stored"
	uploadFailed = "failed"
)

func (u uploadReply) send(w http.ResponseWriter) error {
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(u)
}

func (h *uploadHandlers) failedUpload(err error) uploadReply {
	if foci.KindOf(err) == foci.OutcomeUnknown {
		return uploadReply{uploadFailed, "The file may or may not be stored: " + h.viewer.errorText(err)}
	}
	return uploadReply{uploadFailed, "Not stored: " + h.viewer.errorText(err)}
}

// parseUpload returns the object to write, and whether the user has agreed to replace it.
func parseUpload(r *http.Request) (n foci.Name, replace bool, err error) {
	q, err := browsingQuery(r)
	if err != nil {
		return n, false, err
	}
	if q.Get("name") == "" {
		return n, false, invalidf("the file has no name")
	}
	n = foci.Name{Bucket: q.Get("bucket"), Key: q.Get("prefix") + q.Get("name")}
	return n, q.Get("replace") == "1", n.Validate()
}

// uploadQuery describes an upload as an S3 request. An upload that must not replace an object is a conditional put.
func uploadQuery(n foci.Name, replace bool) access.Query {
	q := objectRef{Name: n}.query("PutObject")
	if !replace {
		q.Header = http.Header{"If-None-Match": {"*"}}
	}
	return q
}

func (h *uploadHandlers) checkUpload(w http.ResponseWriter, r *http.Request) error {
	reply, err := h.previewUpload(r)
	if err != nil {
		recordRefusal(r, err)
		reply = h.failedUpload(err)
	}
	return reply.send(w)
}

func (h *uploadHandlers) previewUpload(r *http.Request) (uploadReply, error) {
	ready := uploadReply{Outcome: uploadReady}
	n, replace, err := parseUpload(r)
	if err != nil {
		return ready, err
	}
	ctx, ref := r.Context(), objectRef{Name: n}
	s, err := h.policy.grant(ctx, uploadQuery(n, replace))
	if err != nil {
		return ready, err
	}
	if err := s.CheckWritable(ctx, n.Bucket); err != nil || replace {
		return ready, err
	}
	effect, err := h.policy.overwriteOf(ctx, s, n)
	if foci.KindOf(err) == foci.Denied {
		return uploadReply{uploadExists, "Your credential cannot check whether an object of this name exists. The upload would replace such an object."}, nil
	} else if err != nil {
		return ready, err
	}
	switch current, err := s.StatVersion(ctx, n, ""); {
	case err != nil && foci.KindOf(err) != foci.NotFound:
		return ready, err
	case err == nil && !current.DeleteMarker:
		details := "" // In S3, a conditional put tells any writer that the object exists, but reveals nothing else.
		if h.policy.checkReadable(ctx, ref) == nil {
			details = " (" + summarize(&current) + ")"
		}
		return uploadReply{uploadExists, fmt.Sprintf("An object of this name exists%s. %s", details, effect.consequence("The bucket keeps it as an earlier version."))}, nil
	case effect.loses():
		return uploadReply{uploadExists, "A deleted object of this name has earlier versions. " + effect.consequence("")}, nil
	}
	return ready, nil
}

func (h *uploadHandlers) uploadObject(w http.ResponseWriter, r *http.Request) error {
	res, err := h.putUpload(r)
	if err == nil {
		return uploadReply{uploadStored, "Uploaded " + formatSize(res.Size)}.send(w)
	}
	recordRefusal(r, err)
	// A browser reads the response only after it has sent the whole body. If reading the body fails, the
	// browser has disconnected.
	_, _ = io.Copy(io.Discard, r.Body)
	if _, exists := errors.AsType[foci.Found](err); exists && foci.KindOf(err) == foci.PreconditionFailed {
		return uploadReply{uploadExists, "An object of this name was created during the upload."}.send(w)
	}
	return h.failedUpload(err).send(w)
}

// putUpload streams the request's body into the cluster. Put holds a few chunks in memory, and stores
// nothing unless it has read as many bytes as the request declares.
func (h *uploadHandlers) putUpload(r *http.Request) (res client.Result, err error) {
	n, replace, err := parseUpload(r)
	if err != nil {
		return client.Result{}, err
	}
	if r.ContentLength < 0 {
		return client.Result{}, invalidf("the request has no Content-Length")
	}
	q, t := uploadQuery(n, replace), h.policy.beginTransfer(r, "PutObject", objectRef{Name: n})
	defer func() { t.end(err) }()
	s, err := h.policy.grant(r.Context(), q)
	if err != nil {
		return client.Result{}, err
	}
	if err := t.admit(); err != nil {
		return client.Result{}, err
	}
	body, err := t.pace(r.Body, r.ContentLength)
	if err != nil {
		return client.Result{}, err
	}
	o := client.PutOptions{IfAbsent: !replace}
	if contentType := mediatype.ForName(n.Key); contentType != "" {
		o.Meta = (&objmeta.Attributes{ContentType: contentType}).Encode
	}
	res, err = s.Put(r.Context(), n, h.policy.whileAllowed(r.Context(), q, body), r.ContentLength, o)
	if err == nil {
		t.result.Size = res.Size
		recordObjectChange(r, n, "Uploaded "+formatSize(res.Size)+".")
	}
	return res, err
}
