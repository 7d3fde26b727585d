package objectcmd

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cli/command"
)

// metadataFlags holds the flags that set an object's S3-compatible metadata in put and cp.
type metadataFlags struct {
	contentType string
	pairs       []string // name=value
}

func (d *metadataFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&d.contentType, "content-type", "", "media type of the content, such as text/html; S3 clients see it as Content-Type")
	c.Flags().StringArrayVar(&d.pairs, "meta", nil, "user metadata as NAME=VALUE, which S3 clients see as x-amz-meta-NAME; repeatable")
}

// maxMetadata is the S3 limit on the total size of metadata names and values, in bytes.
const maxMetadata = 2 << 10

// encode returns the metadata in its stored form, or nil if there is none.
func (d *metadataFlags) encode() ([]byte, error) {
	if d.contentType == "" && len(d.pairs) == 0 {
		return nil, nil
	}
	if strings.ContainsFunc(d.contentType, command.Unprintable) {
		return nil, command.Usagef("--content-type %.80q: want printable characters", d.contentType)
	}
	a := objmeta.Attributes{ContentType: d.contentType, Metadata: map[string]string{}}
	size := 0
	for _, p := range d.pairs {
		name, value, ok := strings.Cut(p, "=")
		name = strings.ToLower(name) // Names become HTTP header names, which ignore case.
		if !ok || name == "" || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_.-") != "" || strings.ContainsFunc(value, command.Unprintable) {
			return nil, command.Usagef("--meta %.80q: want NAME=VALUE, where NAME consists of letters, digits, '.', '_' and '-'", p)
		}
		a.Metadata[name] = value
		size += len(name) + len(value)
	}
	if size > maxMetadata {
		return nil, command.Usagef("--meta: the names and values total %d bytes; the limit is %d", size, maxMetadata)
	}
	return a.Encode()
}

// shownMetadata is the part of an object's metadata that foci stat shows.
type shownMetadata struct {
	ContentType        string            `json:"content_type,omitempty"`
	ContentEncoding    string            `json:"content_encoding,omitempty"`
	ContentLanguage    string            `json:"content_language,omitempty"`
	ContentDisposition string            `json:"content_disposition,omitempty"`
	CacheControl       string            `json:"cache_control,omitempty"`
	Expires            string            `json:"expires,omitempty"`
	Tags               string            `json:"tags,omitempty"`
	Metadata           map[string]string `json:"metadata,omitempty"`
}

func describe(info *client.Info) shownMetadata {
	a := objmeta.Of(info)
	return shownMetadata{
		a.ContentType, a.ContentEncoding, a.ContentLanguage, a.ContentDisposition,
		a.CacheControl, a.Expires, a.Tags, a.Metadata,
	}
}

// rows returns a row of foci stat for each field that is set.
func (d *shownMetadata) rows() (rows [][]string) {
	for _, r := range [][]string{
		{"content-type", d.ContentType},
		{"content-encoding", d.ContentEncoding},
		{"content-language", d.ContentLanguage},
		{"content-disposition", d.ContentDisposition},
		{"cache-control", d.CacheControl},
		{"expires", d.Expires},
		{"tags", d.Tags},
	} {
		if r[1] != "" {
			rows = append(rows, r)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.Metadata)) {
		rows = append(rows, []string{"meta", name + "=" + d.Metadata[name]})
	}
	return rows
}
