package console

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// ErrorForUser returns the text of an error for a person who does not operate the cluster. The text names no node,
// group, internal version or command.
func ErrorForUser(err error) string {
	_, namesReplicas := errors.AsType[foci.Replicas](err)
	_, namesVersion := errors.AsType[foci.Found](err)
	own, _ := errors.AsType[*foci.Error](err)
	kind, status := foci.KindOf(err), describe(err).Status
	switch {
	case kind == foci.OutcomeUnknown:
		return "the storage did not confirm the change"
	case errors.Is(err, foci.ErrQuotaExceeded):
		return wire.OverQuotaOf(err).Error()
	case errors.Is(err, foci.ErrNoReserve):
		return "other files have filled a disk of the storage; ask an administrator to remove them"
	case errors.Is(err, foci.ErrNoSpace):
		return "the storage is full; ask an administrator for more space"
	case errors.Is(err, foci.ErrLocked) && namesReplicas:
		return foci.ErrLocked.Error()
	case namesVersion:
		return "another request has changed the data first, so nothing was changed"
	case kind == foci.Busy && !namesReplicas && own != nil && own.Op+own.Where == "": // This is one of the console's own limits.
	case status == http.StatusServiceUnavailable:
		return "the storage is not available at the moment"
	case status == http.StatusInternalServerError, namesReplicas:
		return "the storage could not complete the request; ask an administrator if this happens again"
	}
	return foci.WithoutCommand(err)
}

// errorText returns the text of an error for the viewer.
func (v *viewer) errorText(err error) string {
	if v.restricted() {
		return ErrorForUser(err)
	}
	if !needsCommandLine(foci.CommandOf(err)) {
		err = &foci.Error{Kind: foci.KindOf(err), Msg: foci.WithoutCommand(err), Err: foci.Cause(err)}
	}
	if v.peer != nil {
		return v.peer.Layout().ErrorText(err)
	}
	return err.Error()
}

// needsCommandLine reports whether the console has no page that performs a remedy's command.
func needsCommandLine(command string) bool {
	only := []string{"foci layout groups", "foci layout history", "foci fs export", "foci jobs resume", "foci recovery-key"}
	return slices.ContainsFunc(only, func(prefix string) bool { return strings.HasPrefix(command, prefix) })
}
