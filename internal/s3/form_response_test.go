package s3

import (
	"net/http"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestFormResponseHasTheFormOfAWS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		const bucket = "form-response"
		d.bucket(bucket)
		d.want(d.postForm(bucket, map[string]string{"key": "a", "success_action_status": "201"}), 201, "<PostResponse><Location>")

		result := "bucket=form-response&key=a%26b&etag=%22" + hexMD5("") + "%22"
		for to, want := range map[string]string{
			"http://app.test/done":               "http://app.test/done?" + result,
			"http://app.test/done?z=1;2&a=%7e#b": "http://app.test/done?z=1;2&a=%7e&" + result + "#b",
		} {
			a := d.want(d.postForm(bucket, map[string]string{"key": "a&b", "success_action_redirect": to}), 303, "")
			if got := a.header.Get("Location"); got != want {
				t.Errorf("the form redirects to %s, want %s", got, want)
			}
		}
	})
}
