# Connects standard input and output to a socket. Prints one newline first, to report that the connection is open.
#
# Arguments: host and port, or the path of a Unix socket.

use Socket qw(:DEFAULT getaddrinfo IPPROTO_TCP TCP_NODELAY);

my ($host, $port) = @ARGV;

sub addresses {
  return { family => AF_UNIX, addr => pack_sockaddr_un $host } unless $port;
  my @hosts = $host eq 'localhost' ? qw(127.0.0.1 ::1) : $host;
  grep { ref } map { getaddrinfo $_, $port, { socktype => SOCK_STREAM } } @hosts;
}

sub open_socket {
  my $error;
  for (addresses) {
    my $socket;
    return $socket if socket $socket, $_->{family}, SOCK_STREAM, 0 and connect $socket, $_->{addr};
    $error //= "$!";
  }
  die lc($error // 'unknown host'), "\n";
}

sub copy {
  my ($from, $to) = @_;
  while (sysread $from, my $bytes, 65536) {
    substr $bytes, 0, syswrite($to, $bytes) // (return), '' while length $bytes;
  }
}

my $socket = open_socket;
setsockopt $socket, IPPROTO_TCP, TCP_NODELAY, 1;
syswrite STDOUT, "\n";
$SIG{PIPE} = 'IGNORE';
my $sender = fork // die "fork: $!\n";
if ($sender) {
  copy $socket, \*STDOUT;
  kill 'KILL', $sender;
  wait;
} else {
  copy \*STDIN, $socket;
  shutdown $socket, 1;
}
