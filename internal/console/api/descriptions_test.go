package api

import (
	"strings"
	"testing"
)

func TestEveryPropertyHasADescription(t *testing.T) {
	schemas, _ := dig(published(), "components", "schemas").(schema)
	for name, s := range schemas {
		properties, _ := dig(s, "properties").(schema)
		for property, p := range properties {
			text, _ := descriptions()[propertyName{name, property}]["description"].(string)
			served, _ := dig(p, "description").(string)
			if !strings.HasSuffix(text, ".") || !strings.HasPrefix(served, text) {
				t.Errorf("%s.%s has the description %q: add a sentence to resources.yaml or reports.yaml", name, property, served)
			}
		}
	}
	for name := range descriptions() {
		if dig(schemas, name.schema, "properties", name.property) == nil {
			t.Errorf("%s.%s has a description, but does not exist", name.schema, name.property)
		}
	}
}

func TestEveryErrorCodeIsInTheEnum(t *testing.T) {
	enum := resolve("#/components/schemas/Problem/properties/code")
	for _, code := range codes {
		if err := validate(enum, code); err != nil {
			t.Error(err)
		}
	}
	if validate(enum, "other") == nil {
		t.Error("the error codes have no enum")
	}
}

// TestEveryOperationHasOneResult keeps unions out of generated clients, which merge the types of all successful responses.
func TestEveryOperationHasOneResult(t *testing.T) {
	for _, route := range Routes() {
		responses, _ := dig(published(), "paths", route.Path, strings.ToLower(route.Method), "responses").(schema)
		successes := 0
		for status, response := range responses {
			if strings.HasPrefix(status, "2") {
				successes++
			}
			if dig(response, "content", "application/json", "schema", "oneOf") != nil {
				t.Errorf("%s: the response %s is a union", route.id, status)
			}
		}
		if successes != 1 {
			t.Errorf("%s has %d successful responses, want 1", route.id, successes)
		}
	}
}
