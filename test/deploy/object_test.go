package deploy

// object is a decoded JSON or YAML object.
type object = map[string]any

// at returns the value at a path of keys and indexes, or nil.
func at(v any, path ...any) any {
	for _, step := range path {
		if i, isIndex := step.(int); !isIndex {
			v = fields(v)[step.(string)]
		} else if items := list(v); i < len(items) {
			v = items[i]
		} else {
			return nil
		}
	}
	return v
}

func text(v any, path ...any) string { s, _ := at(v, path...).(string); return s }

func list(v any, path ...any) []any { l, _ := at(v, path...).([]any); return l }

func fields(v any, path ...any) object { o, _ := at(v, path...).(object); return o }

// named returns the item with the given name, or nil.
func named(items []any, name string) any {
	for _, item := range items {
		if text(item, "name") == name {
			return item
		}
	}
	return nil
}
