package api

import (
	_ "embed"
	"maps"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"
)

var (
	//go:embed resources.yaml
	resourceDescriptions string
	//go:embed reports.yaml
	reportDescriptions string
)

// propertyName identifies a property of a named schema.
type propertyName struct{ schema, property string }

// descriptions returns the keywords that the embedded files add to each property. It panics if a file is malformed.
var descriptions = sync.OnceValue(func() map[propertyName]schema {
	var groups map[string]map[string]any
	if err := yaml.Unmarshal([]byte(resourceDescriptions+reportDescriptions), &groups); err != nil {
		panic(err)
	}
	all := map[propertyName]schema{}
	for names, properties := range groups {
		for property, value := range properties {
			keywords, isMap := value.(schema)
			if !isMap {
				keywords = schema{"description": value}
			}
			for name := range strings.FieldsSeq(names) {
				all[propertyName{name, property}] = keywords
			}
		}
	}
	return all
})

// addDescriptions adds the descriptions and the enums to the properties of all named schemas.
func (d *document) addDescriptions() {
	for name, s := range d.Components {
		properties, _ := s["properties"].(schema)
		for property, value := range properties {
			p, _ := value.(schema)
			syntax, hasSyntax := p["description"].(string)
			maps.Copy(p, descriptions()[propertyName{name, property}])
			if meaning, _ := p["description"].(string); hasSyntax {
				p["description"] = meaning + " " + syntax
			}
		}
	}
}
