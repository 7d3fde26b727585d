package objmeta

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"

	"github.com/foci-store/foci/client"
)

// overrides maps query parameters to the response headers that they override.
// [Attributes.ShowCaching] handles the overrides of Cache-Control and Expires.
var overrides = map[string]string{
	"response-content-type": "Content-Type", "response-content-language": "Content-Language",
	"response-content-disposition": "Content-Disposition", "response-content-encoding": "Content-Encoding",
}

const defaultType = "binary/octet-stream"

// Show sets the response headers that describe an object, with any overrides from the query.
func (a *Attributes) Show(h http.Header, info *client.Info, query url.Values) {
	set := func(name, value string) {
		if value != "" {
			h.Set(name, value)
		}
	}
	h.Set("Content-Type", defaultType)
	set("Content-Type", a.ContentType)
	set("Content-Disposition", a.ContentDisposition)
	set("Content-Encoding", a.ContentEncoding)
	set("Content-Language", a.ContentLanguage)
	set("X-Amz-Website-Redirect-Location", a.Redirect)
	for name, value := range a.Metadata {
		h[metaPrefix+name] = []string{value}
	}
	if tags, err := ParseTags(a.Tags); err == nil && len(tags) > 0 {
		h.Set("X-Amz-Tagging-Count", fmt.Sprint(len(tags)))
	}
	for parameter, name := range overrides {
		set(name, query.Get(parameter))
	}
	h.Set("Accept-Ranges", "bytes")
	h.Set("X-Amz-Storage-Class", a.Class())
	a.ShowCaching(h, info, query)
}

// ShowCaching sets the response headers that a 304 response shares with a 200 response (RFC 9110,
// section 15.4.5).
func (a *Attributes) ShowCaching(h http.Header, info *client.Info, query url.Values) {
	if v := cmp.Or(query.Get("response-cache-control"), a.CacheControl); v != "" {
		h.Set("Cache-Control", v)
	}
	if v := cmp.Or(query.Get("response-expires"), a.Expires); v != "" {
		h.Set("Expires", v)
	}
	h.Set("ETag", Quoted(a.ETag(info)))
	h.Set("Last-Modified", a.Modified(info).UTC().Format(http.TimeFormat))
}
