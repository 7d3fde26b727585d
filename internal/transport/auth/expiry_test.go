package auth

import (
	"encoding/base64"
	"encoding/json"
	"testing"
	"time"
)

// FuzzExpiries checks that no secret can make a node's response impossible to encode.
func FuzzExpiries(f *testing.F) {
	for _, claims := range []string{`{"exp":1900000000}`, `{"exp":1e15}`, `{"exp":-1e15}`, `{"exp":"soon"}`} {
		f.Add("Bearer e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".c2ln")
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := json.Marshal(append(TokenExpiries("", "", text, time.Now()), BundleExpiry("", "", text)...)); err != nil {
			t.Error(err)
		}
	})
}
