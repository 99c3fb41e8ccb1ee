// Package manual types the commands of the manual as they are printed, and compares the output
// that the pages show.
//
// # Machines
//
// Each test has its own machines: Linux namespaces with a host name, an address on a private
// network, and their own /etc, /root and /var/lib. So commands keep the addresses, ports and paths
// of the page, and services run as the user kvorum. That needs root, and the tests skip without
// it. The programs are real, but apt, systemctl, journalctl and scp are substitutes, in
// testdata/bin. They use the files of deploy/systemd; tests/packages tests those with systemd.
//
// # Pages
//
// The commands of an sh block must succeed, and their output is not compared. In a console block,
// a line that begins with "$ " is a command, which continues after a backslash, and the lines
// below it are its output on a terminal. Other blocks are not run.
//
//   - A first line such as "# On node-1 and node-2:" selects machines, which run the block in turn.
//     The default is the machine admin.
//   - A first line such as "# In terminal 2:" selects another shell. Its command may keep running:
//     a later block shows further output, and a line "^C" interrupts it.
//   - A command may fail only if the page shows its error, or "echo $?" follows it.
//   - A command that only reads is repeated until it prints what the page shows, as a reader would
//     repeat it. Any other command gets one attempt.
//   - In output, "..." stands for any lines, or for the rest of a line. Times, durations, sizes,
//     random ids and the like are not compared: see output_test.go.
//
// To write a page, leave out the output and let the failures show it:
//
//	go test ./tests/manual -run TestGuides/leases -patience 10s
package manual
