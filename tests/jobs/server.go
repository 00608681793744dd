// server SOCKET FILE open|flock|fcntl opens a file, locks it, and then answers HTTP on a Unix
// socket. It never uses the file again, but Go's runtime polls each file that a program opens.
package main

import (
	"log"
	"net"
	"net/http"
	"os"
	"syscall"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	socket, path, how := os.Args[1], os.Args[2], os.Args[3]
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	check(err)
	defer file.Close()
	switch how {
	case "flock":
		check(syscall.Flock(int(file.Fd()), syscall.LOCK_EX))
	case "fcntl":
		whole := syscall.Flock_t{Type: syscall.F_WRLCK}
		check(syscall.FcntlFlock(file.Fd(), syscall.F_SETLKW, &whole))
	}
	listener, err := net.Listen("unix", socket)
	check(err)
	check(http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
}
