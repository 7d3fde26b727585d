package s3

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestBucketsAtTheSameTime: of several clients that create a bucket at once one does, and its tags stay; of
// several that delete it one does. One with an object stays.
func TestBucketsAtTheSameTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 3))
		const racers = 8
		race := func(method string, body func(int) string) (won []int) {
			var all sync.WaitGroup
			answers := make([]answer, racers)
			for i := range racers {
				all.Go(func() { answers[i] = d.do(method, "/contested", body(i)) })
			}
			all.Wait()
			for i, a := range answers {
				switch a.status {
				case 200, 204:
					won = append(won, i)
				case 404, 409:
				default:
					t.Errorf("%s: %+v", method, a)
				}
			}
			if len(won) != 1 {
				t.Fatalf("%s: the clients %v were told that they did it, want one", method, won)
			}
			return won
		}
		for range 3 {
			won := race("PUT", func(i int) string {
				return fmt.Sprintf("<CreateBucketConfiguration><Tags><Tag><Key>by</Key><Value>racer %d</Value></Tag></Tags></CreateBucketConfiguration>", i)
			})
			d.want(d.do("GET", "/contested?tagging", ""), 200, fmt.Sprintf("racer %d<", won[0]))
			d.want(d.do("PUT", "/contested/object", "x"), 200, "")
			d.want(d.do("DELETE", "/contested", ""), 409, "BucketNotEmpty")
			d.want(d.do("DELETE", "/contested/object", ""), 204, "")
			race("DELETE", func(int) string { return "" })
		}
	})
}

// TestBucketOfObjects: a bucket that no S3 client created is there as long as it has an object, also when the one that
// the server has seen is removed.
func TestBucketOfObjects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		session := d.users().Session
		put := func(key string) {
			if _, err := session.Put(t.Context(), foci.Name{Bucket: "of-objects", Key: key}, strings.NewReader(""), 0, client.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		for _, step := range []struct {
			do     func()
			status int
		}{
			{func() {}, 404},
			{func() { put("a") }, 200},
			{func() { put("b") }, 200},
			{func() { d.want(d.do("DELETE", "/of-objects/a", ""), 204, "") }, 200},
			{func() { d.want(d.do("DELETE", "/of-objects/b", ""), 204, "") }, 404},
		} {
			step.do()
			bubble.Sleep(reserved.CacheTime)
			d.want(d.do("HEAD", "/of-objects", ""), step.status, "")
		}
	})
}
