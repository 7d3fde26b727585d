package s3err

import (
	"context"
	"errors"
	"net/http"
	"os"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Of converts any error to an S3 error. Clients retry after status 500 and 503.
func Of(err error) *Fault {
	var known *Fault
	var large *http.MaxBytesError
	isCertain := foci.KindOf(err) != foci.OutcomeUnknown // Status 403 promises that the request has no effect.
	switch {
	case errors.As(err, &known):
		return known
	case errors.Is(err, foci.ErrFileSystem) && isCertain:
		return AccessDenied.With("%s", err.Error())
	case errors.Is(err, foci.ErrLocked) && isCertain:
		return Locked.Because(err)
	case isOverQuota(err):
		return QuotaExceeded.OverQuota(err)
	case errors.Is(err, foci.ErrNoReserve):
		return InsufficientStorage.With("Other files have filled the disk of a storage node, so even deletions can fail. Remove those files, and send the request again. The change may have been stored.").Because(err)
	case IsFull(err) && foci.KindOf(err) == foci.OutcomeUnknown:
		return InsufficientStorage.With("%s A node with free space may have stored the change.", InsufficientStorage.Msg).Because(err)
	case IsFull(err):
		return InsufficientStorage.Because(err)
	case errors.As(err, &large):
		return EntityTooLarge.Because(err)
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.Canceled):
		return RequestTimeout.Because(err)
	}
	switch foci.KindOf(err) {
	case foci.NotFound:
		return NoSuchKey.Because(err)
	case foci.PreconditionFailed:
		return PreconditionFailed.Because(err)
	case foci.Busy:
		return SlowDown.Because(err)
	case foci.Invalid:
		return InvalidArgument.With("%s", err.Error())
	case foci.TooLarge:
		return EntityTooLarge.With("%s", err.Error())
	case foci.Denied:
		return AccessDenied.Because(err)
	case foci.Canceled:
		return RequestTimeout.Because(err)
	case foci.NoQuorum, foci.NoRoute, foci.Unreachable, foci.Stalled, foci.StaleLayout, foci.NotReady, foci.ReadOnly, foci.Closed:
		return ServiceUnavailable.Because(err)
	}
	return Internal.Because(err)
}

// OverQuota returns a copy of f whose message also describes the quota that has caused err.
func (f *Fault) OverQuota(err error) *Fault {
	return f.With("A quota refuses the request: %v. %s", wire.OverQuotaOf(err), f.Msg).Because(err)
}

// IsFull reports whether a replica refused a failed request because its disk is full.
func IsFull(err error) bool { return errors.Is(err, foci.ErrNoSpace) }

// isOverQuota reports whether a quota has definitely refused a write. It returns false if the outcome is unknown,
// because a replica that has not responded may have stored the write.
func isOverQuota(err error) bool {
	return errors.Is(err, foci.ErrQuotaExceeded) && foci.KindOf(err) != foci.OutcomeUnknown
}

// Message returns the message of an error without its S3 error code.
func Message(err error) string {
	if f, ok := errors.AsType[*Fault](err); ok {
		return f.Msg
	}
	return err.Error()
}
