package logstore

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"
)

// The entry of the record is known even if it was cut off the log.
func TestRecordStandsInForItsEntry(t *testing.T) {
	s, _ := testStorage(t, t.TempDir(), nil)
	_ = s.StoreLogs(entries(1, 20, 3))
	if err := s.SaveRecord(&Record{Index: 10, Term: 3}); err != nil {
		t.Fatal(err)
	}
	_ = s.DeleteRange(1, 10)
	var last raft.Log
	if err := s.GetLog(10, &last); err != nil || last.Index != 10 || last.Term != 3 {
		t.Fatalf("%+v, err %v", last, err)
	}
	if err := s.GetLog(9, &last); err != raft.ErrLogNotFound {
		t.Fatalf("err %v", err)
	}
	_ = s.DeleteRange(11, 20)
	if index, err := s.LastIndex(); index != 10 || err != nil {
		t.Fatalf("an empty log ends at %d, err %v", index, err)
	}
}

func TestRecordSurvivesAsItWas(t *testing.T) {
	dir := t.TempDir()
	if r, err := loadRecord(dir); r != nil || err != nil {
		t.Fatal(r, err)
	}
	want := &Record{Index: 7, Term: 3, ServersIndex: 2, Installed: true, Servers: raft.Configuration{Servers: []raft.Server{
		{Suffrage: raft.Voter, ID: "a", Address: "a:1"}, {Suffrage: raft.Nonvoter, ID: "b", Address: "b:1"},
	}}}
	s, _ := testStorage(t, dir, nil)
	if err := s.SaveRecord(want); err != nil {
		t.Fatal(err)
	}
	got, err := loadRecord(dir)
	if err != nil || !bytes.Equal(got.encode(), want.encode()) || len(got.Servers.Servers) != 2 || !got.Installed {
		t.Fatalf("%+v, err %v", got, err)
	}
	file := want.encode()
	for i := range file {
		damaged := bytes.Clone(file)
		damaged[i] ^= 0x10
		if _, err := decodeRecord(damaged); err == nil {
			t.Errorf("byte %d may change", i)
		}
	}
}

func FuzzDecodeRecord(f *testing.F) {
	f.Add((&Record{Index: 7, Term: 3}).encode())
	f.Add(Seal(nil, []byte(recordMagic+"0123456789012345678901234")))
	f.Fuzz(func(t *testing.T, file []byte) {
		r, err := decodeRecord(Seal(nil, file))
		if (r == nil) == (err == nil) {
			t.Fatalf("%v, %v", r, err)
		}
	})
}
