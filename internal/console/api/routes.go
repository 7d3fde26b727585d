package api

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

// handler returns the body of a route's response.
type handler func(context.Context, *call) (any, error)

// Route is one operation of the API.
type Route struct {
	// Method is the HTTP method.
	Method string
	// Path starts with Prefix, and has the wildcards {name} and {key}.
	Path string

	id, summary string // id and summary describe the operation in the OpenAPI document.
	action      string // action names a change in the audit log. It is empty for a GET.
	paged       bool
	preview     bool // preview makes every request to the route a dry run.
	// options lists the query parameters that only this route has.
	options []string
	// request and response describe the bodies, and are nil if there is no body. A paged route describes one item.
	request, response describer
	handle            handler
}

// parameters lists the query parameters of a route.
func (route Route) parameters() []string {
	switch {
	case route.paged:
		return []string{"after", "limit"}
	case route.preview:
		return append([]string{"accept_risks"}, route.options...)
	case route.Method != http.MethodGet:
		return append([]string{"accept_risks", "dry_run"}, route.options...)
	}
	return nil
}

// Routes returns every route of the API.
func Routes() []Route {
	var all []Route
	for _, k := range declare.Collections() {
		all = append(all, collection{k}.routes()...)
		if k.Section == "users" || k.Section == "user_groups" || k.Section == "roles" {
			all = append(all, collection{k}.attachmentRoutes()...)
		}
	}
	all = append(all, keyRoutes()...)
	return slices.Concat(all, previewRoutes(all), reportRoutes())
}

// previewPath returns the path of a route's preview. The added segment comes first, so it cannot be a resource's name.
func previewPath(path string) string { return Prefix + "preview/" + strings.TrimPrefix(path, Prefix) }

// previewRoutes returns a dry-run route for each of the given routes that makes a change. The parameter dry_run has the
// same effect. The separate routes exist because an OpenAPI operation cannot make the type of its result depend on a
// parameter.
func previewRoutes(routes []Route) (previews []Route) {
	for _, route := range routes {
		if route.Method == http.MethodGet {
			continue
		}
		route.Path = previewPath(route.Path)
		route.id = "preview" + capitalized(route.id)
		route.summary += " (dry run)"
		route.preview, route.response = true, typeOf[preview]
		previews = append(previews, route)
	}
	return previews
}

// singular returns the noun for one resource. It trims the s because the Noun of the alerts section is plural.
func (k collection) singular() string { return strings.TrimSuffix(k.Noun, "s") }

// auditNoun returns the first part of the actions in the audit log.
func (k collection) auditNoun() string { return strings.ReplaceAll(k.singular(), " ", "-") }

func (k collection) routes() []Route {
	all, one, noun := Prefix+k.Section, Prefix+k.Section+"/{name}", k.singular()
	name, action := capitalized(noun), k.auditNoun()
	return []Route{
		{
			Method: http.MethodGet, Path: all, id: "list" + capitalized(k.Section), summary: "List the " + strings.ReplaceAll(k.Section, "_", " "),
			paged: true, response: k.resourceSchema, handle: k.list,
		},
		{
			Method: http.MethodPost, Path: all, id: "create" + name, summary: "Create one " + noun, action: action + ".create",
			request: k.createSchema, response: k.resourceSchema, handle: k.edit(declare.Create),
		},
		{Method: http.MethodGet, Path: one, id: "get" + name, summary: "Read one " + noun, response: k.resourceSchema, handle: k.get},
		{
			Method: http.MethodPatch, Path: one, id: "update" + name, summary: "Change the given settings of one " + noun, action: action + ".change",
			request: k.updateSchema, response: k.resourceSchema, handle: k.edit(declare.Change),
		},
		{Method: http.MethodDelete, Path: one, id: "delete" + name, summary: "Remove one " + noun, action: action + ".remove", handle: k.edit(declare.Remove)},
	}
}

func keyRoutes() []Route {
	const all, one = Prefix + "users/{name}/keys", Prefix + "users/{name}/keys/{key}"
	return []Route{
		{Method: http.MethodGet, Path: all, id: "listKeys", summary: "List the named keys of a user", paged: true, response: typeOf[key], handle: listKeys},
		{
			Method: http.MethodPost, Path: all, id: "createKey", summary: "Create a named key", action: "key.create",
			request: typeOf[keyCreate], response: typeOf[key], handle: createKey,
		},
		{Method: http.MethodGet, Path: one, id: "getKey", summary: "Read a named key", response: typeOf[key], handle: getKey},
		{
			Method: http.MethodPatch, Path: one, id: "updateKey", summary: "Disable or enable a named key", action: "key.change",
			request: typeOf[keyUpdate], response: typeOf[key], handle: updateKey,
		},
		{Method: http.MethodDelete, Path: one, id: "deleteKey", summary: "Remove a named key", action: "key.remove", options: []string{"remove_rules"}, handle: removeKey},
	}
}

func reportRoutes() []Route {
	get := func(path, id, summary string, response describer, handle handler) Route {
		return Route{Method: http.MethodGet, Path: Prefix + path, id: id, summary: summary, paged: strings.HasPrefix(id, "list"), response: response, handle: handle}
	}
	return []Route{
		get("status", "getStatus", "Read the cluster's health and capacity", typeOf[doctor.Summary], getStatus),
		get("findings", "getFindings", "Diagnose the cluster's problems", typeOf[diagnosis], getFindings),
		get("usage", "listUsage", "List the usage of all buckets", typeOf[usage], listUsage),
		get("buckets/{name}/usage", "getUsage", "Read the usage of one bucket", typeOf[usage], getUsage),
		get("quotas/{name}/usage", "getQuotaUsage", "Read the use of a prefix's quota", typeOf[bucketlayout.PrefixUsage], getQuotaUsage),
		get("mirrors/{name}/status", "getMirrorStatus", "Read the state of a mirror", typeOf[mirrorStatus], getMirrorStatus),
		get("backups/{name}/status", "getBackupStatus", "Read the state of a backup schedule", typeOf[backupplan.Report], getBackupStatus),
		get("openapi.json", "getOpenapi", "Read this document", anyObject, func(context.Context, *call) (any, error) { return openAPI(), nil }),
	}
}
