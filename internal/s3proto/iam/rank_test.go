package iam

import (
	"strings"
	"testing"
)

func TestRank(t *testing.T) {
	// Each word is a statement of the form SID,PRINCIPAL,ACTION.
	load := func(words string, ranks Ranks) *Policy {
		var all []string
		for word := range strings.FieldsSeq(words) {
			f := strings.Split(word, ",")
			all = append(all, `{"Sid":"`+f[0]+`","Effect":"Allow","Principal":"`+f[1]+`","Action":"s3:`+f[2]+`","Resource":"arn:aws:s3:::b*"}`)
		}
		return LoadPolicy("b", []byte(`{"Statement":[`+strings.Join(all, ",")+`]}`), Author{Ranks: ranks}.Meta(Dialect))
	}
	former := load("w,app,* a,ops,*", "limited 1")
	for _, c := range []struct {
		next         string
		isPrivileged bool
		want         Ranks
	}{
		{"a,ops,* w,app,*", true, "limited 2"},
		{"a,ops,* w,app,*", false, "limited 2"},
		{"a,ops,*", false, ""},
		{"renamed,app,*", true, AllLimited},
		{"x,app,Put* y,app,Delete* z,eve,*", true, "limited 1,2"},
		{"w,*,*", true, AllLimited},
		{"w,app,* own,app,*", true, "limited 1"},
		{"w,app,BypassGovernanceRetention", true, ""},
		{"a,ops,* a,ops,*", false, "limited 2"},
		{"copy,ops,*", false, AllLimited},
	} {
		if got, _ := load(c.next, "").Rank(former, c.isPrivileged); got != c.want {
			t.Errorf("%s, privileged %t: got %q, want %q", c.next, c.isPrivileged, got, c.want)
		}
	}
}

func TestWriterCannotAddTheBypassToItsStatement(t *testing.T) {
	load := func(actions string, ranks Ranks) *Policy {
		text := `{"Statement":[{"Effect":"Allow","Principal":"app","Action":[` + actions + `],"Resource":"arn:aws:s3:::b*"}]}`
		return LoadPolicy("b", []byte(text), Author{Ranks: ranks}.Meta(Dialect))
	}
	next, former := load(`"s3:*","s3:BypassGovernanceRetention"`, ""), load(`"s3:*"`, AllLimited)
	if ranks, grantsBypass := next.Rank(former, false); ranks != AllLimited || !grantsBypass {
		t.Errorf("a writer's edit has the ranks %q, and grantsBypass is %t", ranks, grantsBypass)
	}
	if ranks, _ := next.Rank(former, true); ranks != "" {
		t.Errorf("an administrator's edit has the ranks %q", ranks)
	}
}
