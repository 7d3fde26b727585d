package backup

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/foci-store/foci"
)

// ErrIncomplete reports that a backup or restore has finished without some items. The [Report] is valid,
// and lists those items.
var ErrIncomplete = errors.New("all other items are complete")

// maxListedFailures limits the failures that a report lists. The count in the returned error still includes all
// failures.
const maxListedFailures = 10_000

// failures collects the items that a backup or restore has to leave out.
type failures struct {
	mu     sync.Mutex
	count  int
	listed []string

	warnings []string
}

// warn adds a warning to the report, unless the report has the same warning.
func (c *cluster) warn(format string, args ...any) {
	c.failures.addWarning(fmt.Sprintf(format, args...))
}

func (f *failures) addWarning(text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.warnings) < maxListedFailures && !slices.Contains(f.warnings, text) {
		f.warnings = append(f.warnings, text)
	}
}

// add records the failure of one item. The error must name the item.
func (f *failures) add(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count++; f.count <= maxListedFailures {
		f.listed = append(f.listed, err.Error())
	}
}

// tolerate records err and returns nil if the cluster has refused only the item that err names. It
// returns other errors unchanged, because they would also affect the remaining items.
func (f *failures) tolerate(err error) error {
	refused := func(k foci.Kind) bool { return errors.Is(err, k) }
	if !slices.ContainsFunc([]foci.Kind{foci.Invalid, foci.TooLarge, foci.Conflict, foci.ClockAhead}, refused) && !errors.Is(err, foci.ErrLocked) {
		return err
	}
	f.add(err)
	return nil
}

func (f *failures) total() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count
}

// report adds the warnings and failures to r. If there are failures, it also returns an error that matches [ErrIncomplete].
func (f *failures) report(r Report) (Report, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Warnings = f.warnings; f.count == 0 {
		return r, nil
	}
	r.Failures = slices.Sorted(slices.Values(f.listed))
	return r, fmt.Errorf("failed items: %d; %w", f.count, ErrIncomplete)
}
