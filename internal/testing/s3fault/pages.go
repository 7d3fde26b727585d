package s3fault

import (
	"fmt"
	"net/http"
	"strconv"
	"sync"
)

// EmptyPages returns a fault that puts an empty, truncated page in front of every page of a listing. Inject it with
// On(List, ListVersions).
//
// The proxy cannot change a signed request. It therefore fetches the real page at once, and returns that page later,
// when the client continues the listing from the empty page's marker.
func EmptyPages() Fault {
	var mu sync.Mutex
	var count int
	kept := map[string]string{}
	return func(w http.ResponseWriter, r *Request) bool {
		q := r.URL.Query()
		marker := q.Get("continuation-token") + q.Get("key-marker") + q.Get("marker")
		mu.Lock()
		page, found := kept[marker]
		count++
		next := "empty-page-" + strconv.Itoa(count)
		mu.Unlock()
		if found {
			return Respond(http.StatusOK, page)(w, r)
		}
		res := r.Fetch()
		if res.Code != http.StatusOK {
			return Respond(res.Code, res.Body.String())(w, r)
		}
		mu.Lock()
		kept[next] = res.Body.String()
		mu.Unlock()
		root, position := "ListBucketResult", "<NextMarker>%s</NextMarker>"
		if r.Op == ListVersions {
			root, position = "ListVersionsResult", "<NextKeyMarker>%s</NextKeyMarker><NextVersionIdMarker>null</NextVersionIdMarker>"
		} else if q.Has("list-type") {
			position = "<NextContinuationToken>%s</NextContinuationToken>"
		}
		return Respond(http.StatusOK, fmt.Sprintf("<%s><IsTruncated>true</IsTruncated>%s</%s>", root, fmt.Sprintf(position, next), root))(w, r)
	}
}
