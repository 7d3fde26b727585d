package mirror

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/jobs/runner"
)

// Two steps need every group of a destination: the first lock of a version, and the insertion of a version that a
// deletion could cover. A destination with only a quorum accepts everything else, so the errors of these two steps must
// not look like an outage.

var errLockWaits = errors.New("the content is copied, but not its lock")

// deferLock marks the error of a lock change that no replica has confirmed. It returns other errors unchanged.
func deferLock(err error) error {
	if !isKind(foci.OutcomeUnknown, err) {
		return err
	}
	return runner.Deferred(&foci.Error{
		Kind: foci.NoQuorum, Err: foci.Cause(errors.Join(errLockWaits, err)),
		Msg: errLockWaits.Error() + "; the first lock of a version needs every group of the destination",
		Fix: "run foci node ls and foci layout groups against the destination; the mirror copies the lock when all groups are ready",
	})
}

// deferInsertion marks the error of an insertion that needs a group that is down. It returns other errors unchanged.
func deferInsertion(err error) error {
	if !errors.Is(err, versioning.ErrDegraded) {
		return err
	}
	return runner.Deferred(&foci.Error{
		Kind: foci.NoQuorum, Err: foci.Cause(err),
		Msg: "copying a version that is older than 12 hours, or that precedes an existing or a deleted version, needs every group of the destination",
		Fix: "run foci node ls against the destination, and start the node that is down",
	})
}
