// Finds the agent if no address is given, by the same rule as the serf command.
//
// The default port comes first, and then the socket of the installed agent. After `serf setup`, that
// agent has left the port, and any local user can take it. A token or a job must not end up there.

package job

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
)

const (
	defaultAddress = "127.0.0.1:7373"
	stateDirectory = "/var/lib/serf"
	setupSocket    = stateDirectory + "/rpc.sock"
	runtimeSocket  = "/run/cserf/rpc.sock" // where that agent listens while its disk is full
	clusterFile    = "/etc/serf/cluster.json"
	setupCopy      = "/var/lib/serf-setup" + clusterFile
	tables         = "/proc/self/net" // Without them, the port may well have a listener.
)

// The kernel's notation: any address or 127.0.0.1 in either byte order, and port 7373.
var defaultListener = regexp.MustCompile(`^(0+|\w*0100007F|\w*7F000001):1CCD$`)

// usesDefaultPort is called for each connection, because the agent may start, or be set up, after the application.
func usesDefaultPort() bool {
	state, err := os.Stat(stateDirectory + "/.")
	if err != nil {
		return true
	}
	if !isSetUp() {
		return !(exists(setupSocket) || exists(runtimeSocket)) || !exists(tables+"/tcp") || len(portOwners()) > 0
	}
	owners := portOwners()
	for _, user := range owners {
		if user != fmt.Sprint(os.Geteuid()) && user != fileOwner(state) {
			return false
		}
	}
	return len(owners) > 0
}

// withFix adds what to do about a failure to connect, where the error does not make that obvious.
func withFix(err error, network, address string) error {
	if network == "unix" && errors.Is(err, os.ErrPermission) {
		return fmt.Errorf(`%w; %s, or without serf setup, add "application:%s" to the agent's setting rpc_users`, err, accessFix(), ownUser())
	}
	if address == defaultAddress && exists(stateDirectory) && !exists(stateDirectory+"/.") {
		return fmt.Errorf("%w; after serf setup, the agent listens on %s, which this user may not open: %s", err, setupSocket, accessFix())
	}
	return err
}

func accessFix() string {
	return `run "sudo serf setup access ` + ownUser() + `"`
}

// ownUser returns the user as the agent knows it: by its name in /etc/passwd, or else by its ID.
func ownUser() string {
	id := fmt.Sprint(os.Geteuid())
	users, _ := os.ReadFile("/etc/passwd")
	for _, line := range strings.Split(string(users), "\n") {
		if fields := strings.Split(line, ":"); len(fields) > 2 && fields[2] == id {
			return fields[0]
		}
	}
	return id
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// fileOwner avoids syscall.Stat_t, with which the package would not compile on Windows.
func fileOwner(file os.FileInfo) string {
	return fmt.Sprint(reflect.ValueOf(file.Sys()).Elem().FieldByName("Uid"))
}

func isSetUp() bool {
	settings, _ := os.ReadFile(clusterFile)
	return exists(setupCopy) || strings.Contains(string(settings), `"unix:`+setupSocket+`"`)
}

// portOwners returns the IDs of the users who listen on the default port.
func portOwners() []string {
	return append(listedOwners(tables+"/tcp"), listedOwners(tables+"/tcp6")...)
}

// listedOwners stops at the first connection, because the kernel lists listeners before those.
func listedOwners(path string) (owners []string) {
	const addressColumn, stateColumn, userColumn, listening = 1, 3, 7, "0A"
	table, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer table.Close()
	lines := bufio.NewScanner(table)
	lines.Scan() // the heading
	for lines.Scan() {
		row := strings.Fields(lines.Text())
		if len(row) <= userColumn || row[stateColumn] != listening {
			break
		}
		if defaultListener.MatchString(row[addressColumn]) {
			owners = append(owners, row[userColumn])
		}
	}
	return owners
}
