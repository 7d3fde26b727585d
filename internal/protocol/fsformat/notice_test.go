package fsformat

import "testing"

func TestNoticeIsAThawedFreeze(t *testing.T) {
	freeze := Freeze{Owner: MaxSession, Seq: 7}
	notice, err := DecodeFreeze(freeze.Notice().Encode())
	if err != nil || !notice.Thawed || !notice.IsNotice() || notice.ID() == freeze.ID() || notice.AnnouncedID() != freeze.ID() {
		t.Errorf("the notice of %+v is %+v, %v", freeze, notice, err)
	}
	freeze.Thawed = true
	if freeze.IsNotice() || freeze.AnnouncedID() != freeze.ID() {
		t.Errorf("%+v counts as a notice", freeze)
	}
}

func TestIsMount(t *testing.T) {
	for path, want := range map[string]bool{"": true, "/mnt/home": true, "/mnt/(old)": true, "(foci backup)": false} {
		if got := (&Session{Path: path}).IsMount(); got != want {
			t.Errorf("a session with the path %q is a mount: %v", path, got)
		}
	}
}
