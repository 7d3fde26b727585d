package s3

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// modelVersion is a version, a delete marker or an open upload in the model.
type modelVersion struct {
	id     string
	marker bool
	day    int // day is when the version was created.
	size   int
	tags   []string // tags are "key=value".
}

// bucketModel describes a bucket as S3 documents it. Its methods apply each change to both the
// model and the sandbox.
type bucketModel struct {
	*sandbox
	versioning string
	history    map[string][]modelVersion // history holds each key's versions, newest first.
	uploads    map[string][]modelVersion // uploads holds each key's open uploads, oldest first.
}

// checkInBubble is [rapid.Check] for a test in simulated time. It hides the type of t, because rapid would ask a
// *testing.T for its deadline, which panics in a bubble.
func checkInBubble(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	rapid.Check(struct{ testing.TB }{t}, property)
}

// trial is one run of a property in the bubble of a test. Its fixtures end with the run, and its failures go to rapid.
type trial struct {
	testing.TB
	run *rapid.T
}

func (t trial) Cleanup(f func())                  { t.run.Cleanup(f) }
func (t trial) Error(args ...any)                 { t.run.Error(args...) }
func (t trial) Fatal(args ...any)                 { t.run.Fatal(args...) }
func (t trial) Errorf(format string, args ...any) { t.run.Errorf(format, args...) }
func (t trial) Fatalf(format string, args ...any) { t.run.Fatalf(format, args...) }

func newBucketModel(test *testing.T, t *rapid.T) *bucketModel {
	m := &bucketModel{sandbox: newSandbox(trial{test, t}), history: map[string][]modelVersion{}, uploads: map[string][]modelVersion{}}
	if rapid.IntRange(0, 3).Draw(t, "versioned") < 3 {
		m.versioning = "Enabled"
		m.setVersioning(m.versioning)
	}
	return m
}

func (m *bucketModel) today() int { return int(m.day.Load()) }

// push adds the newest version of a key. A null version replaces the key's earlier null version.
func (m *bucketModel) push(key string, v modelVersion) {
	m.erase(key, v.id)
	if v.day = m.today(); !v.marker || m.versioning != "" {
		m.history[key] = slices.Insert(m.history[key], 0, v)
	}
}

func (m *bucketModel) erase(key, id string) {
	m.history[key] = slices.DeleteFunc(m.history[key], func(v modelVersion) bool { return v.id == id })
}

var modelTags = rapid.SampledFrom([][]string{nil, {"a=1"}, {"a=1", "b=1"}, {"a=2"}, {"b=1"}})

func tagElements(tags []string) (text string) {
	for _, tag := range tags {
		key, value, _ := strings.Cut(tag, "=")
		text += "<Tag><Key>" + key + "</Key><Value>" + value + "</Value></Tag>"
	}
	return text
}

// change makes one random change to a key or to the bucket's versioning state.
func (m *bucketModel) change(t *rapid.T, key string) {
	versions := m.history[key]
	changes := []string{"put", "put", "put", "put", "delete", "delete", "delete newest", "delete version", "tag", "upload", "versioning"}
	switch rapid.SampledFrom(changes).Draw(t, "change") {
	case "put":
		v := modelVersion{size: rapid.IntRange(0, 4).Draw(t, "size"), tags: modelTags.Draw(t, "tags")}
		v.id = m.put(key, strings.Repeat("x", v.size), "X-Amz-Tagging: "+strings.Join(v.tags, "&"))
		m.push(key, v)
	case "delete":
		m.push(key, modelVersion{id: versionOf(m.must("DELETE", key, "", "")), marker: true})
	case "delete newest":
		versions = versions[:min(1, len(versions))]
		fallthrough
	case "delete version":
		if len(versions) > 0 {
			id := versions[rapid.IntRange(0, len(versions)-1).Draw(t, "version")].id
			m.must("DELETE", key, "versionId="+id, "")
			m.erase(key, id)
		}
	case "tag":
		if len(versions) == 0 {
			return
		}
		if v := &versions[rapid.IntRange(0, len(versions)-1).Draw(t, "version")]; !v.marker {
			v.tags = modelTags.Draw(t, "tags")
			m.must("PUT", key, "tagging&versionId="+v.id, "<Tagging><TagSet>"+tagElements(v.tags)+"</TagSet></Tagging>")
		}
	case "upload":
		m.uploads[key] = append(m.uploads[key], modelVersion{id: m.beginUpload(key), day: m.today()})
	case "versioning":
		m.versioning = rapid.SampledFrom([]string{"Enabled", "Suspended"}).Draw(t, "status")
		m.setVersioning(m.versioning)
	}
}

func (m *bucketModel) versionRows() (rows []row) {
	for _, key := range slices.Sorted(maps.Keys(m.history)) {
		for i, v := range m.history[key] {
			r := row{"Version", key, v.id, i == 0}
			if v.marker {
				r.Kind = "DeleteMarker"
			}
			rows = append(rows, r)
		}
	}
	return rows
}

func (m *bucketModel) objectRows() (rows []row) {
	for _, r := range m.versionRows() {
		if r.Latest && r.Kind == "Version" {
			rows = append(rows, row{Kind: "Contents", Key: r.Key})
		}
	}
	return rows
}

func (m *bucketModel) uploadRows() (rows []row) {
	for _, key := range slices.Sorted(maps.Keys(m.uploads)) {
		for _, u := range m.uploads[key] {
			rows = append(rows, row{Kind: "Upload", Key: key, ID: u.id})
		}
	}
	return rows
}
