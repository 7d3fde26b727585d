package s3clients

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// modelOperation changes the object n in the cluster and in the model. If the interface via lacks
// the operation, another interface performs it.
type modelOperation struct {
	name     string
	weight   int
	possible func(r *modelRun, n foci.Name) bool // nil if the operation is always possible
	apply    func(r *modelRun, via objectInterface, n foci.Name)
}

var modelOperations = []modelOperation{
	{"put", 5, nil, func(r *modelRun, via objectInterface, n foci.Name) { r.put(via, n, r.rand.IntN(3)*r.rand.IntN(2000)) }},
	{"put large", 2, nil, func(r *modelRun, via objectInterface, n foci.Name) { r.put(via, n, minPart+r.rand.IntN(1000)) }},
	{"multipart", 2, nil, (*modelRun).multipart},
	{"append", 3, nil, (*modelRun).append},
	{"remove", 3, nil, (*modelRun).remove},
	{"delete version", 4, func(r *modelRun, n foci.Name) bool { return len(r.versions(n)) > 0 }, (*modelRun).deleteVersion},
	{"undelete", 12, func(r *modelRun, n foci.Name) bool { return r.find(n, "") == nil && len(r.contents(n)) > 0 }, (*modelRun).undelete},
	{"copy", 5, func(r *modelRun, n foci.Name) bool { return len(r.contents(n)) > 0 }, (*modelRun).copy},
	{"move", 3, func(r *modelRun, n foci.Name) bool { return r.find(n, "") != nil }, (*modelRun).move},
	{"tag", 3, func(r *modelRun, n foci.Name) bool { return len(r.contents(n)) > 0 }, (*modelRun).tag},
	{"gc", 1, nil, (*modelRun).collect},
}

// minPart is the smallest size that S3 allows for any part but the last. It exceeds one record.
const minPart = 5 << 20

// operation picks an operation that is possible on n.
func (r *modelRun) operation(n foci.Name) modelOperation {
	var possible []modelOperation
	for _, op := range modelOperations {
		if op.possible == nil || op.possible(r, n) {
			possible = append(possible, slices.Repeat([]modelOperation{op}, op.weight)...)
		}
	}
	return pick(r, possible)
}

// contents returns the versions of n that are not delete markers.
func (r *modelRun) contents(n foci.Name) []modelVersion {
	return slices.DeleteFunc(slices.Clone(r.versions(n)), func(v modelVersion) bool { return v.marker })
}

func (r *modelRun) content(size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(r.rand.Uint32())
	}
	return b
}

// target picks the destination of a copy or move, which is usually in the same bucket.
func (r *modelRun) target(from foci.Name) foci.Name {
	to := r.name()
	if r.rand.IntN(4) > 0 {
		to.Bucket = from.Bucket
	}
	return to
}

func (r *modelRun) setVersioning(bucket string, state client.Versioning) {
	via := pick(r, r.all)
	r.t.Logf("versioning of %s becomes %s through %T", bucket, state, via)
	via.setVersioning(bucket, state)
	r.buckets[bucket].versioning = state
	r.checkListings(bucket)
}

func (r *modelRun) put(via objectInterface, n foci.Name, size int) {
	content := r.content(size)
	r.add(n, modelVersion{id: via.put(n, content), content: content})
}

// multipart uploads two parts. Through S3, the first part is a copy if the bucket has a large object.
func (r *modelRun) multipart(via objectInterface, n foci.Name) {
	first, last := r.content(minPart), r.content(1+r.rand.IntN(1000))
	if _, ok := via.(goInterface); ok {
		r.add(n, modelVersion{id: r.lib.multipart(n, first, last), content: slices.Concat(first, last)})
		return
	}
	var source string
	for _, key := range modelKeys {
		from := foci.Name{Bucket: n.Bucket, Key: key}
		for _, v := range r.contents(from) {
			if len(v.content) >= minPart {
				first, source = v.content, copySource(from, v.id)
			}
		}
	}
	r.add(n, modelVersion{id: r.s3.multipart(n, source, first, last), content: slices.Concat(first, last)})
}

func (r *modelRun) append(via objectInterface, n foci.Name) {
	appendTo, more := r.lib.append, r.content(1+r.rand.IntN(100))
	if _, ok := via.(cliInterface); ok {
		appendTo = r.cli.append
	}
	id, current := appendTo(n, more), r.find(n, "")
	switch {
	case current == nil:
		r.add(n, modelVersion{id: id, content: more})
	case r.buckets[n.Bucket].versioning != client.VersioningOff && id != current.id:
		r.t.Fatalf("the append returned the version ID %q; want %q", id, current.id)
	default:
		current.content = slices.Concat(current.content, more)
	}
}

func (r *modelRun) remove(via objectInterface, n foci.Name) {
	r.add(n, modelVersion{id: via.remove(n), marker: true})
}

func (r *modelRun) deleteVersion(via objectInterface, n foci.Name) {
	id := pick(r, r.versions(n)).id
	r.t.Logf("  version %s", id)
	via.deleteVersion(n, id)
	r.drop(n, id)
	r.checkObject(n, id)
}

func (r *modelRun) undelete(via objectInterface, n foci.Name) {
	via.undelete(n)
	for r.versions(n)[0].marker {
		r.drop(n, r.versions(n)[0].id)
	}
}

// copy copies the current version or an older one. Only an older one may go to its own key.
func (r *modelRun) copy(via objectInterface, from foci.Name) {
	v := pick(r, r.contents(from))
	current, to := v.id == r.versions(from)[0].id, r.target(from)
	for current && to == from {
		to = r.target(from)
	}
	id := v.id
	if current && r.rand.IntN(2) == 0 {
		id = ""
	}
	r.t.Logf("  version %q to %v", id, to)
	v.id = via.copy(to, from, id)
	r.add(to, v)
	r.checkListings(to.Bucket)
	r.checkObject(to, "")
}

func (r *modelRun) move(via objectInterface, from foci.Name) {
	v, to := *r.find(from, ""), from
	for to == from {
		to = r.target(from)
	}
	r.t.Logf("  to %v", to)
	marker := modelVersion{marker: true}
	v.id, marker.id = via.move(to, from)
	r.add(to, v)
	r.add(from, marker)
	r.checkListings(to.Bucket)
	r.checkObject(to, "")
}

func (r *modelRun) tag(via objectInterface, n foci.Name) {
	setTag := r.s3.tag
	if _, ok := via.(goInterface); ok {
		setTag = r.lib.tag
	}
	v := r.find(n, pick(r, r.contents(n)).id)
	v.tag = fmt.Sprint(r.rand.Uint32())
	r.t.Logf("  version %s", v.id)
	setTag(n, v.id, v.tag)
	r.checkObject(n, v.id)
}

// collect frees garbage, which must change nothing in the model.
func (r *modelRun) collect(objectInterface, foci.Name) { r.cli.must(nil, "gc") }
