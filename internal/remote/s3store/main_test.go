package s3store_test

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestMain(m *testing.M) {
	testmain.Parallel()
	m.Run()
}
