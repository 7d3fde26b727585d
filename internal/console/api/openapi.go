package api

import (
	"net/http"
	"path"
	"reflect"
	"strings"

	"github.com/foci-store/foci/internal/operate/declare"
)

// queryParameters describes the query parameters by name. It omits dry_run, which changes the type of the result.
var queryParameters = map[string]schema{
	"after":        {"type": "string", "description": "The value of next from the previous page."},
	"limit":        {"type": "integer", "minimum": 1, "maximum": maxLimit, "default": defaultLimit, "description": "The largest number of items."},
	"accept_risks": {"type": "boolean", "description": "Permit a change that has risks."},
	"remove_rules": {"type": "boolean", "description": "Also remove the notification rules and access logs that the key has set. A dry run lists them."},
}

// errorStatuses describes the statuses whose body has the Error schema. Each status is listed separately, because some
// client generators ignore a default response.
var errorStatuses = map[string]string{
	"400": "The request is invalid.",
	"401": "The token is missing, unknown, expired or revoked.",
	"403": "The token may not make this request.",
	"404": "The resource does not exist.",
	"409": "The resource exists, is in use or is not empty, or the change has risks that the request does not accept.",
	"412": "The resource has another version.",
	"413": "The body is too large.",
	"429": "The caller has sent too many requests.",
	"500": "The node has failed unexpectedly.",
	"503": "The cluster is unavailable or busy.",
}

// consoleServer describes the address of a node's console. The paths include Prefix.
var consoleServer = schema{
	"url":         "{scheme}://{host}",
	"description": "A node that serves the console. Plain HTTP works only on a loopback address.",
	"variables": schema{
		"scheme": schema{"default": "http", "enum": []string{"http", "https"}},
		"host":   schema{"default": "localhost:9001", "description": "The host and the port of the console."},
	},
}

// openAPI returns the OpenAPI document.
func openAPI() schema {
	d := &document{Components: declare.Components{}, names: map[reflect.Type]string{}}
	paths := map[string]schema{}
	for _, route := range Routes() {
		if paths[route.Path] == nil {
			paths[route.Path] = schema{}
		}
		paths[route.Path][strings.ToLower(route.Method)] = d.operation(&route)
	}
	d.addDescriptions()
	return schema{
		"openapi":  "3.1.0",
		"servers":  []schema{consoleServer},
		"info":     schema{"title": "Foci administration API", "version": path.Base(Prefix)},
		"security": []schema{{"token": []string{}}},
		"paths":    paths,
		"components": schema{
			"schemas":         d.Components,
			"securitySchemes": schema{"token": schema{"type": "http", "scheme": "bearer"}},
		},
	}
}

func content(s schema) schema { return schema{"application/json": schema{"schema": s}} }

func (d *document) operation(route *Route) schema {
	tag, _, _ := strings.Cut(strings.TrimPrefix(route.Path, Prefix), "/")
	o := schema{"operationId": route.id, "summary": route.summary, "tags": []string{strings.TrimSuffix(tag, ".json")}, "responses": d.responses(route)}
	parameters := []schema{}
	for _, name := range []string{"name", "key"} {
		if strings.Contains(route.Path, "{"+name+"}") {
			parameters = append(parameters, schema{"name": name, "in": "path", "required": true, "schema": schema{"type": "string"}})
		}
	}
	for _, name := range route.parameters() {
		if name == "dry_run" {
			o["description"] = "With ?dry_run=true, the request changes nothing, and returns a Preview with the status 200. " +
				"Generated clients should call " + route.Method + " " + previewPath(route.Path) + " instead."
			continue
		}
		parameters = append(parameters, schema{"name": name, "in": "query", "schema": queryParameters[name]})
	}
	if route.Method == http.MethodPatch || route.Method == http.MethodDelete {
		parameters = append(parameters, schema{"name": "If-Match", "in": "header", "schema": schema{"type": "string", "description": "The version that the resource must have."}})
	}
	o["parameters"] = parameters
	if route.request != nil {
		o["requestBody"] = schema{"required": true, "content": content(route.request(d))}
	}
	return o
}

func (d *document) responses(route *Route) schema {
	response := func(description string, s schema) schema {
		return schema{"description": description, "content": content(s)}
	}
	all := schema{}
	for status, description := range errorStatuses {
		if route.Method != http.MethodGet || status != "409" && status != "413" {
			all[status] = response(description, typeOf[failure](d))
		}
	}
	switch {
	case route.paged:
		item := route.response(d)
		reference, _ := item["$ref"].(string)
		properties := schema{"items": schema{"type": "array", "items": item}, "next": schema{"type": "string"}}
		all["200"] = response("One page. The last page has no next.", d.Ref(path.Base(reference)+"Page", declare.Object(properties, "items")))
	case route.preview:
		all["200"] = response("The effect that the request would have. Nothing was changed.", route.response(d))
	case route.Method == http.MethodGet:
		all["200"] = d.result("The present state.", route)
	case route.Method == http.MethodPatch:
		all["200"] = d.result("The changed resource.", route)
	case route.Method == http.MethodPost:
		all["201"] = d.result("The new resource.", route)
	default:
		all["204"] = schema{"description": "The resource was removed."}
	}
	return all
}

// result describes a successful response with its headers. A body that has a version also has an ETag.
func (d *document) result(description string, route *Route) schema {
	header := func(description string) schema {
		return schema{"description": description, "required": true, "schema": schema{"type": "string"}}
	}
	body, headers := route.response(d), schema{}
	reference, _ := body["$ref"].(string)
	if properties, _ := d.Components[path.Base(reference)]["properties"].(schema); properties["version"] != nil {
		headers["ETag"] = header("The resource's version in double quotes. Send it in If-Match to make a change conditional.")
	}
	if route.Method == http.MethodPost {
		headers["Location"] = header("The path of the new resource.")
	}
	return schema{"description": description, "headers": headers, "content": content(body)}
}
