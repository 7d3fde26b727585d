package explorer

import (
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
)

// anyRedundancy stands for the redundancy of a bucket that several requests can have created.
const anyRedundancy = "any"

// defaults is the model of the cluster's default redundancy, and of the commands that convert buckets.
type defaults struct {
	mu sync.Mutex
	// all lists every redundancy that may have been the default.
	all []string
	// begun counts the commands that change the default, and running counts those that have not ended.
	begun, running int
	// converted is the target of foci redundancy if that command has succeeded, and no other has run during or after it.
	converted string
	// conversionBegan is when that command began.
	conversionBegan int64
	// hasConverted reports that foci redundancy has run at all.
	hasConverted bool
	// changed lists the buckets whose settings a command has changed.
	changed []string
}

func (d *defaults) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return fmt.Sprintf("the defaults were %q, and the last conversion was to %q", d.all, d.converted)
}

// note records the present default. Foci chooses the replicas by itself as disks come and go.
func (d *defaults) note(c *client.Client) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, redundancyOf(bucketadmin.Preview(c, "", &client.BucketOptions{})), strconv.Itoa(len(c.Bucket("").Groups)))
}

// begin records a command of the operator, and returns a function that records its result.
func (d *defaults) begin(args []string) (end func(error)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case len(args) > 2 && args[0] == "bucket" && args[1] == "set":
		d.changed = append(d.changed, args[2])
		return func(error) {}
	case len(args) > 1 && args[0] == "redundancy":
		d.all, d.hasConverted = append(d.all, args[1]), true
	case len(args) > 2 && args[0] == "layout" && (args[1] == "erasure" || args[1] == "replicas"):
		d.all = append(d.all, args[2])
	default:
		return func(error) {}
	}
	d.begun++
	d.running++
	d.converted = ""
	number, isAlone, began := d.begun, d.running == 1, now()
	return func(err error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.running--
		if err == nil && args[0] == "redundancy" && args[1] != "--spread" && isAlone && d.begun == number {
			d.converted, d.conversionBegan = args[1], began
		}
	}
}

// allows reports whether a bucket from the given request may have a redundancy. Unless isSteady is set, a conversion may
// be under way.
func (d *defaults) allows(name string, q request, got string, isSteady bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case q.redundancy == anyRedundancy || slices.Contains(d.changed, name):
		return true
	case q.redundancy != "" && !(isCode(q.redundancy) && d.hasConverted):
		// A conversion of the default skips a bucket with its own number of replicas, but not one with its own code.
		return got == q.redundancy
	case !isSteady:
		// A conversion passes through other numbers of replicas, but never falls below those of the defaults.
		return got == q.redundancy || slices.Contains(d.all, got) || !isCode(got) && got != "1"
	case d.converted != "" && (q.redundancy == "" || q.answered < d.conversionBegan):
		return got == d.converted
	}
	return got == q.redundancy || slices.Contains(d.all, got)
}
