package extract

import (
	"fmt"
	"sync"
)

// losses collects the attributes that the target has refused. A target usually refuses an attribute for all files, so
// the report has one line for each attribute and reason.
type losses struct {
	mu    sync.Mutex
	files map[loss]*affected
}

type loss struct{ what, why string }

type affected struct {
	count   int
	example string
}

// lose notes that a file is extracted without an attribute.
func (x *extraction) lose(what, key string, why error) {
	x.lost.mu.Lock()
	defer x.lost.mu.Unlock()
	l := loss{what, local(why).Error()}
	if x.lost.files[l] == nil {
		x.lost.files[l] = &affected{example: key}
	}
	x.lost.files[l].count++
}

// reportLosses makes the extraction fail if the target has refused any attribute.
func (x *extraction) reportLosses() {
	for l, files := range x.lost.files {
		x.from.Fail(fmt.Errorf("some files lack %s: %s (%d in all, such as %s/%s); to keep everything, extract to a local Linux file system",
			l.what, l.why, files.count, x.Bucket, files.example))
	}
}
