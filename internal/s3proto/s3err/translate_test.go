package s3err

import (
	"net/http"
	"testing"

	"github.com/foci-store/foci"
)

func TestUnknownOutcomeIsNoRefusal(t *testing.T) {
	for _, cause := range []error{foci.ErrLocked, foci.ErrFileSystem} {
		for kind, want := range map[foci.Kind]int{foci.Denied: http.StatusForbidden, foci.OutcomeUnknown: http.StatusInternalServerError} {
			if got := Of(&foci.Error{Kind: kind, Err: cause}).Status; got != want {
				t.Errorf("%v because %v: got the status %d, want %d", kind, cause, got, want)
			}
		}
	}
}
