package layout

import (
	"strings"
	"testing"
)

func encoded(t *testing.T, l *Layout) string {
	t.Helper()
	text, err := l.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestFileSystemFormat(t *testing.T) {
	created := must(t)(Parse([]byte(encoded(t, must(t)(made(t, plan(3, 3)).EditBuckets().CreateFileSystem("home", nil))))))
	for _, c := range []BucketChange{{Name: "plain", FileSystemFormat: 2}, {Name: "home", FileSystemFormat: 3}} {
		if _, err := created.EditBuckets().SetBucket(&c); err == nil {
			t.Errorf("%+v was accepted", c)
		}
	}
	l := must(t)(created.EditBuckets().SetBucket(&BucketChange{Name: "home", FileSystemFormat: 2}))
	if b := must(t)(l.EditBuckets().SetBucket(&BucketChange{Name: "home", QuotaBytes: new(int64(1))})).Buckets["home"]; b.FileSystemFormat != 2 {
		t.Errorf("after a change of the quota: %+v", b)
	}
}

func TestNewLayoutHasTheCurrentFormat(t *testing.T) {
	text := encoded(t, made(t, plan(3, 3)))
	// Releases from 0.5.0 on refuse a number above their own, and earlier releases refuse the field.
	if !strings.Contains(text, `"needs_release_with_feature_level": 8`) || must(t)(Parse([]byte(text))).Unmigrated != nil {
		t.Errorf("the layout has another format: %s", text)
	}
}

func TestLayoutOfANewerReleaseNamesItsFormat(t *testing.T) {
	l := made(t, plan(3, 3))
	l.Unmigrated = &StoredFormat{Number: 200}
	text := encoded(t, l)
	for _, text := range []string{text, `{"later": 1,` + text[1:]} {
		refusalWith(t, "format 200")(Parse([]byte(text)))
	}
}

func TestChecksumSurvivesInvalidText(t *testing.T) {
	l := made(t, plan(3, 3))
	l.Backends[0].Dir = "/mnt/caf\xe9"
	if parsed := must(t)(Parse([]byte(encoded(t, l)))); snapshot(t, parsed).Sum() != snapshot(t, l).Sum() {
		t.Error("the proposer and the receivers of the layout compute different checksums")
	}
}
