package declare

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"net/url"
	"unicode/utf8"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

type corsRule struct {
	ID            string   `yaml:"id,omitempty" xml:"ID,omitempty"`
	Origins       []string `yaml:"origins" xml:"AllowedOrigin"`
	Methods       []string `yaml:"methods" xml:"AllowedMethod"`
	Headers       []string `yaml:"headers,omitempty" xml:"AllowedHeader"`
	ExposeHeaders []string `yaml:"expose_headers,omitempty" xml:"ExposeHeader"`
	MaxAge        int      `yaml:"max_age_seconds,omitempty" xml:"MaxAgeSeconds,omitempty"`
}

type corsXML struct {
	XMLName xml.Name   `xml:"CORSConfiguration"`
	Rules   []corsRule `xml:"CORSRule"`
}

type website struct {
	Index            string     `yaml:"index"`
	Error            string     `yaml:"error"`
	RedirectHost     string     `yaml:"redirect_host"`
	RedirectProtocol string     `yaml:"redirect_protocol"`
	Rules            []redirect `yaml:"rules"`
}

// redirect is a routing rule of a website.
type redirect struct {
	KeyPrefix     string  `yaml:"key_prefix,omitempty"`
	ErrorCode     int     `yaml:"error_code,omitempty"`
	Host          string  `yaml:"host,omitempty"`
	Protocol      string  `yaml:"protocol,omitempty"`
	ReplaceKey    *string `yaml:"replace_key,omitempty"`
	ReplacePrefix *string `yaml:"replace_prefix,omitempty"`
	Code          int     `yaml:"code,omitempty"`
}

func websiteOf(s *s3xml.Website) *website {
	if s == nil {
		return nil
	}
	w := &website{Index: s.IndexSuffix, Error: s.ErrorKey}
	if s.RedirectAll != nil {
		w.RedirectHost, w.RedirectProtocol = s.RedirectAll.HostName, s.RedirectAll.Protocol
	}
	for _, r := range s.Rules {
		w.Rules = append(w.Rules, redirect{r.KeyPrefix, r.ErrorCode, r.HostName, r.Protocol, r.ReplaceKey, r.ReplacePrefix, r.RedirectCode})
	}
	return w
}

func (w *website) stored() *s3xml.Website {
	s := &s3xml.Website{IndexSuffix: w.Index, ErrorKey: w.Error}
	if w.RedirectHost != "" || w.RedirectProtocol != "" {
		s.RedirectAll = &s3xml.RedirectHost{HostName: w.RedirectHost, Protocol: w.RedirectProtocol}
	}
	for _, r := range w.Rules {
		s.Rules = append(s.Rules, s3xml.RoutingRule{
			KeyPrefix: r.KeyPrefix, ErrorCode: r.ErrorCode, RedirectHost: s3xml.RedirectHost{HostName: r.Host, Protocol: r.Protocol},
			ReplaceKey: r.ReplaceKey, ReplacePrefix: r.ReplacePrefix, RedirectCode: r.Code,
		})
	}
	return s
}

// readDocuments reads the tags, the CORS rules, the website and the encryption rule.
func (c *cluster) readDocuments(ctx context.Context, name string, b *bucket) error {
	settings := c.catalog()
	storedTags, errTags := settings.Setting(ctx, name, catalog.Tags)
	corsText, errCORS := settings.Read(ctx, name, catalog.CORS)
	site, errSite := settings.Website(ctx, name)
	rule, errRule := settings.EncryptionRule(ctx, name, client.Encryption{Key: b.Encryption})
	if err := cmp.Or(errTags, errCORS, errSite, errRule); err != nil {
		return err
	}
	b.Tags, b.Website, b.BlockCustomerKeys = map[string]string{}, websiteOf(site), rule.BlocksCustomerKeys()
	tags, _ := storedTags.(url.Values)
	for key := range tags {
		b.Tags[key] = tags.Get(key)
	}
	if rule.BucketKeyEnabled || b.Encryption == client.DefaultKey && rule.Default.SSEAlgorithm == s3xml.KMS {
		c.note("bucket %s reports BucketKeyEnabled or aws:kms to S3 clients, but the declaration does not include that setting", name)
	}
	if len(corsText) == 0 {
		return nil
	}
	var cors corsXML
	err := xml.Unmarshal(corsText, &cors)
	b.CORS = cors.Rules
	return err
}

// marshal returns the XML of a setting that passes the checks of the S3 call.
func (b *bucketChange) marshal(d *catalog.Document, v any) ([]byte, error) {
	text, err := xml.Marshal(v)
	switch {
	case err != nil:
		return nil, err
	case len(text) > reserved.MaxSetting:
		return nil, invalid("the setting needs more than %d bytes of XML: shorten it", reserved.MaxSetting)
	case bytes.ContainsRune(text, utf8.RuneError): // Package xml substitutes this character.
		return nil, invalid("the setting has a character that XML cannot represent: remove it")
	}
	_, err = d.Parse(b.name, text)
	return text, err
}

// planDocument stores v as a setting, or removes the setting if it is empty.
func (b *bucketChange) planDocument(when phase, setting string, d *catalog.Document, empty bool, v any) error {
	if empty {
		b.risk("the setting %s is removed", setting)
		b.add(narrowing, func(ctx context.Context) error { return b.p.catalog().Remove(ctx, b.name, d) })
		return nil
	}
	text, err := b.marshal(d, v)
	if d != catalog.Lifecycle { // Nothing may expire before the mirrors are in place.
		b.records = append(b.records, d.NewRecord(b.name, text))
	}
	b.add(when, func(ctx context.Context) error { return b.p.catalog().Store(ctx, b.name, d, text) })
	return b.fail(setting, err)
}

func (b *bucketChange) planTags(context.Context) error {
	if equal(b.old.Tags, b.next.Tags) {
		return nil
	}
	tags := url.Values{}
	for key, value := range b.next.Tags {
		tags.Set(key, value)
	}
	return b.planDocument(starting, "tags", catalog.Tags, len(tags) == 0, s3xml.NewTagging(tags))
}

func (b *bucketChange) planCORS(context.Context) error {
	if equal(b.old.CORS, b.next.CORS) {
		return nil
	}
	return b.planDocument(starting, "cors", catalog.CORS, len(b.next.CORS) == 0, corsXML{Rules: b.next.CORS})
}

func (b *bucketChange) planWebsite(context.Context) error {
	if equal(b.old.Website, b.next.Website) {
		return nil
	}
	if b.next.Website == nil {
		return b.planDocument(starting, "website", catalog.Website, true, nil)
	}
	site := b.next.Website.stored()
	b.add(starting, func(ctx context.Context) error { return bucketadmin.SetWebsite(ctx, b.p.session, b.name, site) })
	return b.fail("website", bucketadmin.CheckWebsite(site))
}
