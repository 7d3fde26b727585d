package s3

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// precondition checks a write's precondition against the current version. Both arguments are nil if
// the object does not exist.
type precondition func(*client.Info, *objmeta.Attributes) error

// writeAttempts limits how often a conditional write is attempted when it conflicts with other
// writes.
const writeAttempts = 32

var errContended = s3err.SlowDown.With("The request conflicted repeatedly with concurrent writes to the object. Send the request again.")

// writeIf calls write with a condition that holds as long as the current version is the one that met
// the precondition. After a conflict, writeIf checks the precondition and calls write again. If when
// is nil, writeIf reads nothing and calls write once.
func (s *Server) writeIf(ctx context.Context, n foci.Name, when precondition, write func(client.Condition) error) error {
	if when == nil {
		return write(client.Condition{})
	}
	for range writeAttempts {
		var unchanged client.Condition
		info, err := s.s.Stat(ctx, n)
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
	return errContended
}
