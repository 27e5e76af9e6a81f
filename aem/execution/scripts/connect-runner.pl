# Opens a runner's request file and its connection to the daemon, outside the sandbox, and executes the command. Without
# a daemon the socket stays unconnected, which the runner takes for a closed connection.
#
# Arguments: the runner's directory, command.

sub F_DUPFD() { 0 }
sub AF_UNIX() { 1 }
sub SOCK_STREAM() { 1 }

my $path = shift;
open my $directory, '<', $path and open my $requests, '<', "$path/request" or die "roost: $path: $!\n";
socket my $daemon, AF_UNIX, SOCK_STREAM, 0 or die "roost: cannot create a socket: $!\n";
# The directory's own path may be too long for a socket.
connect $daemon, pack 'S Z*', AF_UNIX, '/proc/self/fd/' . fileno($directory) . '/control';
# These copies stay open on exec, and shells leave such high numbers alone.
$ENV{ROOST_RUNNER} = join ' ', map { fcntl $_, F_DUPFD, 20 } $requests, $daemon;
exec { $ARGV[0] } @ARGV;
die "roost: $ARGV[0]: $!\n";
