package objwrite

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Precondition checks a write's precondition against the current version. Both arguments are nil if
// the object does not exist.
type Precondition func(*client.Info, *objmeta.Attributes) error

// MaxAttempts limits how often a conditional write is attempted when it conflicts with other
// writes.
const MaxAttempts = 32

// ErrContended is the error of a write that conflicted in all its attempts.
var ErrContended = s3err.SlowDown.With("The request conflicted repeatedly with concurrent writes to the object. Send the request again.")

// WriteIf checks the precondition against the current version. It then calls the write function with a condition that
// holds as long as that version is current. After a conflict, it repeats both steps. If the when argument is nil,
// WriteIf reads nothing and calls the write function once.
func WriteIf(ctx context.Context, session *client.Session, n foci.Name, when Precondition, write func(client.Condition) error) error {
	if when == nil {
		return write(client.Condition{})
	}
	for range MaxAttempts {
		var unchanged client.Condition
		info, err := session.Stat(ctx, n)
		switch {
		case err == nil:
			if info.Appends == 0 { // Content with appends has no version to compare.
				unchanged.IfVersion = info.Version
			}
			err = when(&info, objmeta.Of(&info))
		case foci.KindOf(err) == foci.NotFound:
			unchanged.IfAbsent, err = true, when(nil, nil)
		}
		if err != nil {
			return err
		}
		if err := write(unchanged); err == nil || foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
	return ErrContended
}
