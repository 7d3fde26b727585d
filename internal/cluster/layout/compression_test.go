package layout

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

func withCompression(l *Layout, bucket string, c Compression) (*Layout, error) {
	return l.EditBuckets().SetBucket(&BucketChange{Name: bucket, Compression: c})
}

func TestCompressionChanges(t *testing.T) {
	l := made(t, plan(3, 3))
	for _, step := range []struct{ requested, want Compression }{
		{CompressNothing, NeverCompressed},
		{CompressPlain, CompressPlain},
		{CompressPlain, CompressPlain},
		{CompressAll, CompressAll},
		{CompressNothing, CompressNothing},
		{NeverCompressed, CompressNothing},
	} {
		next := must(t)(withCompression(l, "logs", step.requested))
		isChanged := step.want != l.Buckets["logs"].Compression
		if next.Repeats(l) == isChanged || next.switchesWholeRing(next.Epoch) != isChanged {
			t.Errorf("after %q: the layout must change, and older requests must be stale, only if the setting changes", step.requested)
		}
		l = next
		if got := must(t)(Parse([]byte(encoded(t, l)))).Buckets["logs"].Compression; got != step.want {
			t.Fatalf("after %q: %q, want %q", step.requested, got, step.want)
		}
	}
}

func TestNewBucketsGetDefaultCompression(t *testing.T) {
	before := must(t)(made(t, plan(3, 3)).EditBuckets().Create(&NewBucket{Name: "before"}))
	l := must(t)(Parse([]byte(encoded(t, must(t)(before.EditBuckets().SetDefaultCompression(CompressPlain))))))
	if l.DefaultCompression != CompressPlain || l.Buckets["before"].Compression != NeverCompressed || !l.switchesWholeRing(l.Epoch) {
		t.Fatalf("the default is %q, and the existing bucket is %+v", l.DefaultCompression, l.Buckets["before"])
	}
	create := func(l *Layout, n NewBucket) *Layout {
		l = must(t)(Parse([]byte(encoded(t, must(t)(l.EditBuckets().Create(&n))))))
		if l.Buckets[n.Name].Creating != nil {
			l = must(t)(l.EditBuckets().DecideBucket(n.Name, true))
		}
		return l
	}
	for requested, want := range map[Compression]Compression{"": CompressPlain, CompressNothing: NeverCompressed, CompressAll: CompressAll} {
		for _, n := range []NewBucket{{}, {FileSystem: true}, {Groups: []foci.Group{2}}} {
			n.Name, n.Compression = "logs", requested
			created := create(l, n)
			if got := created.Buckets["logs"].Compression; got != want {
				t.Errorf("%+v: %q, want %q", n, got, want)
			}
			removed := must(t)(created.EditBuckets().RemoveBucket("logs"))
			if got := create(removed, NewBucket{Name: "logs"}).Buckets["logs"].Compression; got != CompressPlain {
				t.Errorf("%+v: the recreated bucket has %q, want the default", n, got)
			}
		}
	}
	if got := must(t)(l.EditBuckets().SetDefaultCompression(CompressNothing)).DefaultCompression; got != NeverCompressed {
		t.Errorf("the default is %q after it was turned off", got)
	}
}

func TestInvalidCompression(t *testing.T) {
	l := made(t, plan(3, 3))
	refusalWith(t, "unknown compression")(withCompression(l, "logs", "zstd"))
	refusalWith(t, "unknown compression")(l.EditBuckets().SetDefaultCompression("zstd"))
	refusalWith(t, "reserved")(withCompression(l, "foci.s3", CompressPlain))
	for _, valid := range []*Layout{must(t)(withCompression(l, "logs", CompressAll)), must(t)(l.EditBuckets().SetDefaultCompression(CompressAll))} {
		refusalWith(t, "zstd")(Parse([]byte(strings.Replace(encoded(t, valid), `compression": "all"`, `compression": "zstd"`, 1))))
	}
}
