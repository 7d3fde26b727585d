package accesslog

import (
	"bytes"
	"errors"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Handlers reads or changes a bucket's logging for one authorized request.
type Handlers struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
	Access  *access.Checker
	Logger  *Logger // Logger is nil if the gateway delivers no logs.
}

var (
	errTarget = &s3err.Fault{Code: "InvalidTargetBucketForLogging", Status: http.StatusBadRequest}
	errOwner  = s3err.AccessDenied.With("Logs are delivered with the rights of the user who turns them on, and would outlast a session or a role. " +
		"Send the request with a user's permanent key.")
)

var keyFormats = map[KeyFormat]*s3xml.LogKeyFormat{
	Simple:         {Simple: new(struct{})},
	ByEventTime:    {DateSource: s3xml.EventTime},
	ByDeliveryTime: {DateSource: s3xml.DeliveryTime},
}

// Get handles GetBucketLogging.
func (h Handlers) Get() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	s, err := Get(h.Req.Context(), h.Session, h.Req.Bucket)
	if err != nil {
		return err
	}
	out := new(s3xml.LoggingStatus)
	if s != nil {
		out.LoggingEnabled = &s3xml.Logging{TargetBucket: s.TargetBucket, TargetPrefix: s.TargetPrefix, KeyFormat: keyFormats[s.KeyFormat]}
	}
	return h.Req.SendXML(http.StatusOK, out)
}

// Put handles PutBucketLogging.
func (h Handlers) Put() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	text, err := h.Req.ReadDocument()
	if err != nil {
		return err
	}
	logging, err := s3xml.ReadLogging(bytes.NewReader(text))
	if err != nil {
		return err
	}
	if err := h.mayReplace(); err != nil {
		return err
	}
	if logging == nil {
		err = Remove(h.Req.Context(), h.Session, h.Req.Bucket)
	} else {
		err = h.enable(logging)
	}
	if h.Logger != nil {
		h.Logger.settings.Forget(h.Req.Bucket)
	}
	if err == nil {
		h.Req.W.WriteHeader(http.StatusOK)
	}
	return err
}

// mayReplace fails unless the client may change or end the present log. A writer must not hide its requests from an administrator.
func (h Handlers) mayReplace() error {
	if h.Access.IsAdmin() {
		return nil
	}
	isProtected, _, err := h.Catalog.HasAdminsLog(h.Req.Context(), h.Req.Bucket)
	if isProtected {
		return h.Access.MayWeaken("PutBucketLogging", "change or turn off an administrator's access log")
	}
	return err
}

func (h Handlers) enable(logging *s3xml.Logging) (err error) {
	ctx, c := h.Req.Context(), h.Req.Client
	if c.Session != nil || c.UserName() == "" {
		return errOwner
	}
	r := &record{
		Setting: Setting{TargetBucket: logging.TargetBucket, TargetPrefix: logging.TargetPrefix},
		Owner:   h.Access.Owner(),
	}
	r.ByAdmin = h.Access.IsAdmin()
	for format, x := range keyFormats {
		if logging.KeyFormat != nil && logging.KeyFormat.DateSource == x.DateSource {
			r.KeyFormat = format
		}
	}
	r.OwnerOrigin, err = account.Users{Session: h.Session}.Origin(ctx, c.Identity)
	if foci.KindOf(err) == foci.NotFound {
		return s3err.AccessDenied.Because(err)
	}
	if err != nil {
		return err
	}
	err = cluster{session: h.Session}.write(ctx, h.Req.Bucket, r)
	refused, ok := errors.AsType[*refusal](err)
	switch {
	case ok && refused.cause == NoTarget:
		return errTarget.With("%s", err.Error()).About("TargetBucket", foci.Clip(r.TargetBucket))
	case ok:
		return s3err.AccessDenied.With("%s", err.Error())
	case foci.KindOf(err) == foci.NotFound:
		return s3err.NoSuchBucket.Because(err)
	}
	return err
}
