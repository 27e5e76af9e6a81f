# System calls and addresses for the network relay. ../../isolation/guard.ts prepends the SYS_ numbers. The constants are
# the same on all supported Linux systems; loading Perl's modules for them would triple the start-up time.
#
# An IP address is a string of 4 or 16 bytes. A function that fails dies with the error number in $!.

sub AF_UNIX() { 1 }
sub AF_INET() { 2 }
sub AF_INET6() { 10 }
sub AF_NETLINK() { 16 }
sub STREAM() { 1 }
sub DATAGRAM() { 2 }
sub NONBLOCK() { 04000 }
sub MSG_DONTWAIT() { 0x40 }
sub SOL_SOCKET() { 1 }
sub SO_REUSEADDR() { 2 }
sub SO_TYPE() { 3 }
sub SO_ERROR() { 4 }
sub SO_KEEPALIVE() { 9 }
sub SO_LINGER() { 13 }
sub SO_REUSEPORT() { 15 }
sub SO_ATTACH_FILTER() { 26 }
sub TCP() { 6 }
sub F_GETFL() { 3 }
sub F_SETFL() { 4 }
sub EAGAIN() { 11 }
sub EADDRINUSE() { 98 }
sub ENETDOWN() { 100 }
sub ENETUNREACH() { 101 }
sub ECONNREFUSED() { 111 }
sub EINPROGRESS() { 115 }

sub must { $_[0] or die "roost: cannot isolate the unit: $!\n" }
sub fail { $! = $_[0]; must 0 }

sub handle_of { must $_[0] >= 0; must open my $handle, '+<&=', $_[0]; $handle }

sub read_file { open my $file, '<', $_[0] or return ''; local $/; scalar <$file> }

sub open_process { handle_of syscall SYS_pidfd_open, $_[0] + 0, 0 }

# Duplicates a descriptor of another process.
sub copy_descriptor {
  my $process = open_process $_[0];
  handle_of syscall SYS_pidfd_getfd, fileno $process, $_[1] + 0, 0;
}

sub read_memory {
  my ($pid, $address, $length) = @_;
  vec(my $bytes, $length - 1, 8) = 0;
  my ($local, $remote) = (pack('PQ', $bytes, $length), pack 'QQ', $address, $length);
  must syscall(SYS_process_vm_readv, $pid, $local, 1, $remote, 1, 0) == $length;
  $bytes;
}

sub family_of { length $_[0] == 4 ? AF_INET : AF_INET6 }
sub is_wildcard { $_[0] !~ /[^\0]/ }
sub is_loopback { length $_[0] == 4 ? $_[0] =~ /^[\0\x7f]/ : $_[0] =~ /^\0{15}[\0\1]/ }
sub is_link_local { length $_[0] == 4 ? $_[0] =~ /^\xa9\xfe/ : $_[0] =~ /^\xfe[\x80-\xbf]/ }

sub pack_address { pack length $_[0] == 4 ? 'S n a4 x8' : 'S n x4 a16 x4', family_of($_[0]), $_[1], $_[0] }

# Returns the IP address and port of a socket address, or nothing for other families. IPv4-mapped addresses become IPv4.
sub unpack_address {
  my ($family, $port, $ip4, $ip6) = unpack 'S n a4 a16', $_[0];
  return ($ip4, $port) if $family == AF_INET && length $ip4 == 4;
  $family == AF_INET6 && length $ip6 == 16 ? ($ip6 =~ s/^\0{10}\xff\xff//r, $port) : ();
}

sub with_port { substr(my $address = $_[0], 2, 2) = pack 'n', $_[1]; $address }
sub port_of { (unpack_address getsockname $_[0])[1] }
sub option_of { unpack 'i', getsockopt $_[0], SOL_SOCKET, $_[1] }

sub host_socket { must socket my $socket, $_[0], $_[1] | NONBLOCK, 0; $socket }
sub start_connect { must connect($_[0], $_[1]) || $! == EINPROGRESS }

sub attribute { pack 'S S a* x!4', 4 + length $_[1], @_ }

# Sends a request to the kernel's routing service (rtnetlink(7)). Returns the reply, or nothing and sets $!.
sub netlink {
  my ($socket, $type, $flags, @parts) = @_;
  my $body = join '', @parts;
  syswrite $socket, pack 'L S S x8 a*', 16 + length $body, $type, $flags | 1, $body or return;
  sysread $socket, my $reply, 8192 or return;
  my ($kind, $error) = unpack 'x4 S x10 l', $reply;
  return substr $reply, 16 unless $kind == 2 && $error;
  $! = -$error;
  return;
}

# The event loop: for each direction, the handle and callback by descriptor.
my (%readers, %writers);
sub on_readable { $readers{fileno $_[0]} = [@_] }
sub on_writable { $writers{fileno $_[0]} = [@_] }

sub discard {
  for my $handle (grep { defined fileno $_ } @_) {
    delete $_->{fileno $handle} for \%readers, \%writers;
    close $handle;
  }
}

# Waits up to a second and runs the callbacks that are due. An error affects only its own connection.
sub run_callbacks {
  my @tables = (\%readers, \%writers);
  my @ready = map { my $bits = ''; vec($bits, $_, 1) = 1 for keys %$_; $bits } @tables;
  select($ready[0], $ready[1], undef, 1) > 0 or return;
  my @due = map { my $side = $_; @{ $tables[$side] }{ grep { vec $ready[$side], $_, 1 } keys %{ $tables[$side] } } } 0, 1;
  for my $watch (@due) { eval { $watch->[1]->() } if defined fileno $watch->[0] }
}
