package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/operate/declare"
)

const (
	maxBody  = declare.MaxSize
	maxDepth = 16 // maxDepth limits the nesting of a body, and exceeds the nesting of every resource.
	maxAfter = 255

	defaultLimit = 100
	maxLimit     = 1000
)

// options holds the query parameters.
type options struct {
	after       string
	limit       int
	dryRun      bool
	acceptRisks bool
	removeRules bool
}

// parse reads the query, the conditions and the body of a request.
func (c *call) parse(w http.ResponseWriter, r *http.Request, route *Route) error {
	if err := c.parseQuery(r.URL.RawQuery, route.parameters()); err != nil {
		return err
	}
	if err := checkConditionHeaders(r.Header, route); err != nil {
		return err
	}
	if err := c.parseIfMatch(r.Header.Values("If-Match"), route); err != nil || route.Method == http.MethodGet {
		return err
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return &problem{status: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf("the body is larger than %d MiB", maxBody>>20)}
	}
	switch {
	case err != nil:
		return invalid("", "the body cannot be read: %v", err)
	case route.Method == http.MethodDelete && len(body) > 0: // A version in the body would otherwise be ignored.
		return invalid("", "a removal has no body: send a condition in the header If-Match")
	case route.Method == http.MethodDelete:
		return nil
	}
	if c.fields, err = parseObject(body); err != nil {
		return err
	}
	return c.takeIdentity(route)
}

func (o *options) parseQuery(raw string, known []string) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return invalid("", "the query is malformed: %v", err)
	}
	o.limit = defaultLimit
	for _, name := range slices.Sorted(maps.Keys(query)) {
		value := query.Get(name)
		switch {
		case !slices.Contains(known, name):
			return invalid(foci.Clip(name), "the route has no such query parameter")
		case len(query[name]) > 1:
			return invalid(name, "the query parameter is repeated")
		case name == "after":
			o.after = value
			if len(value) > maxAfter || value != "" && foci.ValidateKey(value) != nil {
				return invalid(name, "want the value of next from the previous page")
			}
		case name == "limit":
			o.limit, err = strconv.Atoi(value)
			if err != nil || o.limit < 1 || o.limit > maxLimit {
				return invalid(name, "want a number from 1 to %d", maxLimit)
			}
		case !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false"):
			return invalid(name, "want true or false")
		case name == "dry_run":
			o.dryRun = strings.EqualFold(value, "true")
		case name == "remove_rules":
			o.removeRules = strings.EqualFold(value, "true")
		default:
			o.acceptRisks = strings.EqualFold(value, "true")
		}
	}
	return nil
}

// checkConditionHeaders refuses the conditions that a request cannot honor. A creation always meets If-None-Match: *.
func checkConditionHeaders(h http.Header, route *Route) error {
	for _, name := range []string{"If-None-Match", "If-Unmodified-Since"} {
		values := h.Values(name)
		isMet := route.Method == http.MethodGet || route.Method == http.MethodPost && slices.Equal(values, []string{"*"})
		if values != nil && (name != "If-None-Match" || !isMet) {
			return invalid(name, "the API does not support this condition: send the resource's version in If-Match")
		}
	}
	return nil
}

// parseIfMatch adds the condition in the If-Match header. It accepts unquoted versions. It also accepts weak ETags,
// because a compressing proxy makes the API's ETags weak.
func (c *call) parseIfMatch(lines []string, route *Route) error {
	if len(lines) == 0 {
		return nil
	}
	if route.Method == http.MethodPost {
		return invalid("If-Match", "a creation has no condition, and fails if the name is taken")
	}
	if versions := parseTags(lines); !slices.Contains(versions, "*") {
		c.conditions = append(c.conditions, versions)
	}
	return nil
}

func parseTags(lines []string) (versions []string) {
	for tag := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		versions = append(versions, strings.Trim(strings.TrimPrefix(strings.TrimSpace(tag), "W/"), `"`))
	}
	return versions
}

// isCached reports whether the If-None-Match header of a GET matches the version of its response, which may be empty.
func isCached(h http.Header, version string) bool {
	versions := parseTags(h.Values("If-None-Match"))
	return slices.Contains(versions, "*") || version != "" && slices.Contains(versions, version)
}

// newName returns a pointer to the field that corresponds to the name in the body: c.key for a named key or an attached policy,
// and c.name for any other resource.
func (c *call) newName(route *Route) *string {
	if strings.Contains(route.Path, "{name}/") {
		return &c.key
	}
	return &c.name
}

// takeIdentity consumes the fields name and version.
func (c *call) takeIdentity(route *Route) error {
	name, err := c.takeString("name")
	switch {
	case err != nil:
		return err
	case route.Method == http.MethodPost && (name == nil || *name == ""):
		return invalid("name", "a new resource needs a name")
	case route.Method == http.MethodPost:
		*c.newName(route) = *name
		return nil
	case name != nil && *name != *c.newName(route):
		return invalid("name", "the name differs from the path, and a resource cannot be renamed")
	}
	version, err := c.takeString("version")
	if version != nil {
		c.conditions = append(c.conditions, []string{*version})
	}
	return err
}

// takeString consumes a field of the body. It returns nil if the body lacks the field.
func (c *call) takeString(field string) (*string, error) {
	v, found := c.fields[field]
	if !found {
		return nil, nil
	}
	delete(c.fields, field)
	text, ok := v.(string)
	if !ok {
		return nil, invalid(field, "want a value of the type string")
	}
	return &text, nil
}

// refuseOtherFields fails with the given message if the body has a field that no step has consumed.
func (c *call) refuseOtherFields(message string) error {
	if len(c.fields) == 0 {
		return nil
	}
	return invalid(foci.Clip(slices.Min(slices.Collect(maps.Keys(c.fields)))), "%s", message)
}

// parseObject parses a JSON object. Unlike [json.Unmarshal], it refuses repeated members and invalid UTF-8. Its errors
// quote no values, which could be secrets.
func parseObject(body []byte) (map[string]any, error) {
	body = files.TrimByteOrderMark(body)
	if !utf8.Valid(body) {
		return nil, invalid("", "the body is not UTF-8: send it in that encoding")
	}
	if err := json.Unmarshal(body, new(json.RawMessage)); err != nil {
		offset := int64(len(body))
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			offset = syntax.Offset
		}
		return nil, invalid("", "the body is not valid JSON at byte %d: send one JSON object", offset)
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	v, err := parseValue(d, "", 0)
	if err != nil {
		return nil, err
	}
	object, ok := v.(map[string]any)
	if !ok {
		return nil, invalid("", "the body is not a JSON object")
	}
	return object, nil
}

// parseValue reads the next value of a valid JSON text.
func parseValue(d *json.Decoder, path string, depth int) (any, error) {
	token, err := d.Token()
	opening, isNested := token.(json.Delim)
	if err != nil || !isNested {
		return token, err
	}
	if depth == maxDepth {
		return nil, invalid(path, "the value is nested too deeply")
	}
	list, object := []any{}, map[string]any{}
	for d.More() {
		if opening == '[' {
			item, err := parseValue(d, path+"["+strconv.Itoa(len(list))+"]", depth+1)
			if err != nil {
				return nil, err
			}
			list = append(list, item)
			continue
		}
		if token, err = d.Token(); err != nil {
			return nil, err
		}
		key, _ := token.(string)
		inner := strings.TrimPrefix(path+"."+foci.Clip(key), ".")
		if _, repeated := object[key]; repeated {
			return nil, invalid(inner, "the field is repeated")
		}
		if object[key], err = parseValue(d, inner, depth+1); err != nil {
			return nil, err
		}
	}
	if _, err = d.Token(); opening == '[' {
		return list, err
	}
	return object, err
}
