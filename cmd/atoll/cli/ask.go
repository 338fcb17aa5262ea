package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// serverName is the flag that names a registry.
const serverName = "server"

// defaultData is where 'atoll dev' has its nodes.
const defaultData = "./atoll-data"

// installedData is where a node that was installed from a package has its data.
const installedData = "/var/lib/atoll"

// AddNodeFlag adds the flag that says which node on this machine to ask, for a command that works with no other. why says so to
// who tries.
func AddNodeFlag(flags *pflag.FlagSet, data *string, why string) {
	addFolderFlag(flags, data)
	flags.Var(noServer(why), "server", "")
	flags.Lookup("server").Hidden = true
}

func addFolderFlag(flags *pflag.FlagSet, data *string) {
	*data = defaultData
	flags.Var(folderFlag{data}, "data", "data folder `DIR` of a node on this machine, or of 'atoll dev'; ATOLL_DATA or "+installedData+" where the default is missing")
}

// folderFlag spells a folder that was given differently from the default, which alone may stand for another cluster.
type folderFlag struct{ data *string }

func (f folderFlag) String() string { return *f.data }
func (f folderFlag) Type() string   { return "string" }

func (f folderFlag) Set(text string) error {
	if *f.data = text; text == defaultData {
		*f.data += "/"
	}
	return nil
}

// noServer refuses the address of a registry, with its reason.
type noServer string

func (n noServer) String() string   { return "" }
func (n noServer) Type() string     { return "string" }
func (n noServer) Set(string) error { return input.Advice(n) }

// AddDataFlag adds the flags that say whom to ask: a node on this machine, or a registry anywhere.
func AddDataFlag(flags *pflag.FlagSet, data *string) {
	addFolderFlag(flags, data)
	flags.Var(serverFlag{data}, serverName, "registry at `URL` to use instead of --data, after 'atoll login'; the last login is used without either flag, ./atoll-data and ATOLL_DATA")
}

// serverFlag takes the address of a registry in the place of a folder.
type serverFlag struct{ data *string }

func (s serverFlag) Type() string { return "string" }

func (s serverFlag) String() string {
	if remote.IsServer(*s.data) {
		return *s.data
	}
	return ""
}

func (s serverFlag) Set(text string) (err error) {
	*s.data, err = remote.Server(text)
	return err
}

// Ask puts a question to a registry, or to the first node of a folder that runs.
func Ask[T any](dir string, ask func(where string) (T, error)) (T, error) {
	return askFirst(dir, Places, ask)
}

// AskNode puts a question to the first node of a folder that runs.
func AskNode[T any](dir string, ask func(folder string) (T, error)) (T, error) {
	return askFirst(dir, NodeFolders, ask)
}

func askFirst[T any](dir string, places func(dir string) ([]string, error), ask func(where string) (T, error)) (answer T, err error) {
	found, err := places(dir)
	if err != nil {
		return answer, err
	}
	for _, where := range found {
		answer, err = ask(where)
		if !isDeadSocket(err) || remote.IsServer(where) {
			return answer, err
		}
	}
	return answer, noNode(dir)
}

// isDeadSocket reports whether an error is from a socket that a dead process has left. A command may also call servers over TCP.
func isDeadSocket(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return errors.Is(err, syscall.ECONNREFUSED) && (!ok || !strings.HasPrefix(failed.Net, "tcp"))
}

// Places returns where questions can be put for the flags of AddDataFlag: a registry, or the folders of nodes.
func Places(dir string) ([]string, error) {
	if remote.IsServer(dir) {
		return []string{dir}, nil
	}
	if dir == defaultData && isMissing(dir) && dataOfEnvironment() == "" {
		if last := remote.Last(); last != "" {
			return []string{last}, nil
		}
		if orInstalled(dir) == dir {
			return nil, fmt.Errorf("folder %s does not exist: set --data to the data folder of a node or of 'atoll dev', or log in to a registry with 'atoll login'", dir)
		}
	}
	return NodeFolders(dir)
}

// orInstalled returns the folder of the environment's or the package's node in the place of a default one that is not there.
// The environment's counts even if it is missing, so that a mistake in it does not lead to another cluster.
func orInstalled(dir string) string {
	switch {
	case dir != defaultData || !isMissing(dir):
		return dir
	case dataOfEnvironment() != "":
		return dataOfEnvironment()
	case !isMissing(installedData):
		return installedData
	}
	return dir
}

// dataOfEnvironment returns the first folder of ATOLL_DATA, if that is set.
func dataOfEnvironment() string {
	first, _, _ := strings.Cut(strings.TrimSpace(os.Getenv("ATOLL_DATA")), ",")
	return first
}

func isMissing(dir string) bool {
	_, err := os.Stat(dir)
	return errors.Is(err, fs.ErrNotExist)
}

// noNode is the error for a folder in which no node runs.
func noNode(dir string) error {
	if dir = orInstalled(dir); dir == installedData {
		return fmt.Errorf("no node is running in %s: start it with 'systemctl start atoll' or 'atoll serve'", installedData)
	}
	return fmt.Errorf("no node is running in %s: start one with 'atoll serve' or 'atoll dev'", dir)
}

// IsRemote reports whether questions for the flags of AddDataFlag go to a registry.
func IsRemote(dir string) bool {
	places, err := Places(dir)
	return err == nil && remote.IsServer(places[0])
}

// CutHost cuts the host of the registry that is asked, with the slash behind it, off the name of an image that begins with it.
func CutHost(dir, image string) (host, rest string) {
	places, _ := Places(dir) // without any, the question to them says why
	for _, where := range places {
		if u, err := url.Parse(where); err == nil && remote.IsServer(where) && strings.HasPrefix(image, u.Host+"/") {
			return u.Host + "/", strings.TrimPrefix(image, u.Host+"/")
		}
	}
	return "", image
}

// NodeFolders returns the data folders with an operator's socket: the folder itself, or those right below it.
func NodeFolders(dir string) ([]string, error) {
	dir = orInstalled(dir)
	// Without permission to look into the folder, asking the node gives the better error.
	if _, err := os.Lstat(filepath.Join(dir, socket.Name)); err == nil || errors.Is(err, fs.ErrPermission) {
		return []string{dir}, nil
	}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) && dir == defaultData && remote.Last() != "" {
		return nil, errors.New("this command can't use your login: run it on a node's machine, and set --data to the data folder of the node or of 'atoll dev'")
	}
	if errors.Is(err, fs.ErrNotExist) && dir == dataOfEnvironment() {
		return nil, fmt.Errorf("folder %s of ATOLL_DATA does not exist: correct or unset that variable, or name a cluster with --data or --server", dir)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("folder %s does not exist: set --data to the data folder of a node or of 'atoll dev'", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("find nodes: %w", err)
	}
	var folders []string
	for _, entry := range entries {
		folder := filepath.Join(dir, entry.Name())
		if _, err := os.Lstat(filepath.Join(folder, socket.Name)); err == nil {
			folders = append(folders, folder)
		}
	}
	if len(folders) == 0 && dir == installedData {
		return nil, noNode(dir)
	}
	if len(folders) == 0 {
		return nil, fmt.Errorf("%s is not a data folder: set --data to that of a node or of 'atoll dev'", dir)
	}
	return folders, nil
}
