package mount

import (
	"reflect"
	"testing"
)

// TestPartsAreConnected checks that wiring.go sets every field through which a part uses another part. A missing
// pointer would otherwise cause a panic only when the mount first needs that part.
func TestPartsAreConnected(t *testing.T) {
	m := New(Config{})
	defer m.Stop()
	machine := reflect.ValueOf(m).Elem()
	want := map[reflect.Type]uintptr{}
	for _, part := range machine.Fields() {
		want[part.Addr().Type()] = part.Addr().Pointer()
	}
	for name, part := range machine.Fields() {
		for field, value := range part.Fields() {
			address, isPart := want[field.Type]
			if isPart && value.Pointer() != address || field.Type == reflect.TypeFor[callSource]() && value.IsNil() {
				t.Errorf("%s.%s is not connected; set the field in wiring.go", name.Name, field.Name)
			}
		}
	}
}
