# Copies TCP and UDP traffic between sockets in the unit ("inner") and sockets on the host ("outer").

sub BUFFER_BYTES() { 262144 }
# A UDP association ends after this long without traffic. At the limit, the one that was idle longest ends.
sub UDP_IDLE_S() { 120 }
sub UDP_SOCKETS_MAX() { 512 }
# The most ports of the host that one unit can occupy. Further ones exist only inside it.
sub EXPOSED_PORTS_MAX() { 1024 }
sub DAEMON_TIMEOUT_S() { 10 }

# The number of connections that may still hold output of the unit, and when any of it was last sent.
my ($sending_count, $sent_at) = (0, 0);
my (%udp, %exposed, %is_node, $neighbours);

sub reset_connections { setsockopt $_, SOL_SOCKET, SO_LINGER, pack 'ii', 1, 0 for @_; discard @_ }

# Copies one direction of a connection, and reads no more than the receiver takes.
sub copy_stream {
  my ($stream) = @_;
  my ($from, $to) = @$stream{qw(from to)};
  delete $readers{fileno $from};
  delete $writers{fileno $to};
  my $bytes = delete $stream->{rest};
  my $count = length($bytes) || sysread $from, $bytes, BUFFER_BYTES;
  return $stream->{end}->(defined $count ? 'closed' : 'reset') unless $count // $! == EAGAIN;
  if ($count) {
    my $written = syswrite $to, $bytes;
    return $stream->{end}->('unread') unless $written // $! == EAGAIN;
    $sent_at = time if $stream->{is_output};
    $stream->{rest} = substr $bytes, $written if $written < $count;
  }
  my $again = sub { copy_stream($stream) };
  exists $stream->{rest} ? on_writable $to, $again : on_readable $from, $again;
}

sub join_streams {
  my ($inner, $outer) = @_;
  # TCP_NODELAY
  setsockopt $_, TCP, 1, 1 for $inner, $outer;
  setsockopt $outer, SOL_SOCKET, SO_KEEPALIVE, 1;
  my %open = (input => 1, output => 1);
  $sending_count++;
  for ([input => $outer, $inner], [output => $inner, $outer]) {
    my ($name, $from, $to) = @$_;
    my $end = sub {
      my $is_reset = $_[0] eq 'reset';
      for my $ended ($is_reset ? keys %open : $name) { $sending_count-- if delete $open{$ended} && $ended eq 'output' }
      # A reset would discard output that the host has yet to send.
      return $name eq 'input' ? reset_connections $inner, $outer : discard $inner, $outer if $is_reset;
      %open ? shutdown $to, 1 : discard $inner, $outer;
    };
    on_readable $from, sub { copy_stream { from => $from, to => $to, end => $end, is_output => $name eq 'output' } };
  }
}

# Starts connecting the unit's socket. A listener that drops every packet keeps it waiting until the host's connection
# is open. A stand-in then connects back to it (a simultaneous open). If the host's connection fails, the listener
# closes, and the kernel refuses the next attempt.
sub connect_tcp {
  my ($socket, $address, $is_remote) = @_;
  my ($ip, $port) = unpack_address $address;
  my $outer = host_socket family_of($ip), STREAM;
  start_connect $outer, pack_address $ip, $port;
  add_route $ip, $outer;
  # The unit may use the same port number itself.
  my $listener = $is_remote && eval { stand_in STREAM, $ip, $port } || stand_in STREAM, $ip, 0;
  my $drop_all = pack 'S x6', 6;
  must setsockopt $listener, SOL_SOCKET, SO_ATTACH_FILTER, pack 'S x6 P', 1, $drop_all;
  must listen $listener, 1;
  my $flags = fcntl($socket, F_GETFL, 0) + 0;
  fcntl $socket, F_SETFL, $flags | NONBLOCK;
  my $is_started = eval { start_connect $socket, with_port $address, port_of $listener };
  { local $!; fcntl $socket, F_SETFL, $flags }
  must $is_started;
  my $client = pack_address unpack_address getsockname $socket;
  on_writable $outer, sub {
    delete $writers{fileno $outer};
    return if option_of $outer, SO_ERROR;
    my $inner = stand_in STREAM, $ip, port_of $listener;
    start_connect $inner, $client;
    join_streams $inner, $outer;
  };
}

sub close_udp { discard map { $_->{socket} } delete @udp{@_} }

# Returns the UDP socket with this key. If it is new, `$open` returns it and the receiver of its datagrams.
sub udp_socket {
  my ($key, $open) = @_;
  if (!$udp{$key}) {
    close_udp((sort { $udp{$a}{used_at} <=> $udp{$b}{used_at} } keys %udp)[0]) if keys(%udp) >= UDP_SOCKETS_MAX;
    my ($socket, $receive) = $open->();
    $udp{$key} = { socket => $socket };
    on_readable $socket, sub {
      my $sender = recv $socket, my $bytes, 65536, 0 or return;
      $udp{$key}{used_at} = time;
      $receive->($bytes, $sender);
    };
  }
  $udp{$key}{used_at} = time;
  $udp{$key}{socket};
}

sub takes_datagrams { is_shared(@_) || is_remote($_[0]) && is_open @_ }

# Returns the stand-in for a UDP server. Each of its clients gets an outer socket that talks to that server alone.
sub open_udp {
  my ($ip, $port) = @_;
  my $server = pack_address $ip, $port;
  my $dial = sub { my $outer = host_socket family_of($ip), DATAGRAM; start_connect $outer, $server; $outer };
  my $forward = sub {
    my ($bytes, $client) = @_;
    # The address may have become that of a guest since the unit connected.
    takes_datagrams $ip, $port or return;
    my $reply = sub { send open_udp($ip, $port), $_[0], 0, $client };
    send udp_socket("$server$client", sub { $dial->(), $reply }), $bytes, 0;
  };
  udp_socket $server, sub { add_route $ip, $dial->(); stand_in(DATAGRAM, $ip, $port), $forward };
}

# Lets a UDP socket connect to a closed address, which sends nothing and is how programs find their own. Its first
# datagram is refused. `$copy_socket` returns the unit's socket.
sub open_closed_udp {
  my ($ip, $port, $copy_socket) = @_;
  my $server = pack_address $ip, $port;
  start_connect my $outer = host_socket(family_of($ip), DATAGRAM), $server;
  add_route $ip, $outer;
  my $refuse = sub {
    close_udp $server;
    explain_refusal $ip, $port;
    # With the stand-in gone, another datagram makes the kernel report ECONNREFUSED.
    my $socket = $copy_socket->();
    send $socket, '', MSG_DONTWAIT if pack_address(unpack_address getpeername $socket) eq $server;
  };
  close_udp $server if $udp{$server};
  eval { udp_socket $server, sub { stand_in(DATAGRAM, $ip, $port), $refuse } };
}

# Connects to a daemon on this machine (../../isolation/port-registry.ts).
sub dial_daemon {
  my $socket = host_socket AF_UNIX, STREAM;
  connect($socket, pack 'S x a*', AF_UNIX, $_[0]) && $socket;
}

# Returns a daemon's answer about the member's units, which is empty if it gives none.
sub ask_daemon {
  my ($name, @words) = @_;
  my $daemon = dial_daemon $name or return '';
  syswrite $daemon, "@{ $settings{member} } @words\n";
  vec(my $bits, fileno $daemon, 1) = 1;
  select $bits, undef, undef, DAEMON_TIMEOUT_S;
  sysread $daemon, my $answer, 3;
  $answer;
}

# Returns the job's other daemons that run on this machine.
sub neighbours { @{ $neighbours //= [grep { dial_daemon $_ } @{ $settings{peers} }] } }

# Checks whether a port of this machine belongs to another unit of the same member.
sub is_members_port {
  my ($ip, $port) = @_;
  return 0 if is_wildcard $ip;
  my @daemons = is_loopback($ip) ? neighbours : (grep { $_ eq $ip } @host_ips) ? (@{ $settings{node} }, neighbours) : ();
  return 0 if !@daemons || is_bound_in_unit $ip, $port;
  for my $name (@daemons) { return 1 if ask_daemon($name, $port) eq 'yes' }
  0;
}

# Fails unless a port on another machine belongs to the same member's units there. If the machine is a node, the error
# is a refusal, because programs try again only after that.
sub require_members_port {
  my ($ip, $port) = @_;
  my $answer = $settings{scope}[0] eq 'internet' && ask_daemon $settings{node}[0], $port, unpack 'H*', $ip;
  return note_reached $ip, $port if $answer eq 'yes';
  refuse ENETUNREACH, $ip, $port if $answer ne 'no';
  refuse ECONNREFUSED, $ip, $port if !@{ $settings{peers} };
  await_port $ip, $port;
  fail ECONNREFUSED;
}

# Leaves a connection to this machine to the unit's own namespace.
sub stay_in_unit {
  my ($ip, $port) = @_;
  return if is_loopback $ip;
  if (!grep { $_ eq $ip } @host_ips) { explain_refusal $ip, $port }
  elsif (is_bound_in_unit $ip, $port) { note_reached $ip, $port }
  else { await_port $ip, $port }
  return;
}

# Returns the host's addresses at which a server of the unit appears. They include loopback only if the job's nodes
# share this machine.
sub public_ips {
  my ($ip) = @_;
  return grep { length($_) <= length($ip) } neighbours() ? ("\0" x 4, "\0" x 16) : @host_ips if is_wildcard $ip;
  neighbours() || (grep { $_ eq $ip } @host_ips) ? $ip : ();
}

# Reserves a port on the host, or any free one for 0. Returns its number, or 0 if the server stays private.
sub reserve_port {
  my ($ip, $port) = @_;
  return 0 if $port && $port < 1024 || keys(%exposed) >= EXPOSED_PORTS_MAX;
  for my $public (public_ips $ip) {
    if (!$port || !$exposed{ pack_address $public, $port }) {
      my $outer = eval { host_socket family_of($public), STREAM } or next;
      # IPV6_V6ONLY
      setsockopt $outer, 41, 26, 1;
      setsockopt $outer, SOL_SOCKET, SO_REUSEADDR, $port ? 1 : 0;
      bind $outer, pack_address $public, $port or $! == EADDRINUSE ? must 0 : next;
      setsockopt $outer, SOL_SOCKET, SO_REUSEADDR, 0;
      $port = port_of $outer;
      $exposed{ pack_address $public, $port } = { socket => $outer };
    }
    $exposed{ pack_address $public, $port }{reserved_at} = time;
  }
  $port;
}

# Checks whether a machine may connect to the unit: this one, a node of the grid, or one that the owner shares with jobs.
sub may_connect {
  my ($ip) = @_;
  return 1 if $is_node{$ip} || is_loopback($ip) || (grep { $_ eq $ip } @host_ips) || is_listed allowed => $ip, 0;
  ask_daemon($settings{node}[0], 0, unpack 'H*', $ip) eq 'yes' or return 0;
  $is_node{$ip} = 1;
}

sub accept_connection {
  my ($listener) = @_;
  # Without a free descriptor, the listener stays readable.
  my $peer = accept my $outer, $listener or return select undef, undef, undef, 0.01;
  fcntl $outer, F_SETFL, NONBLOCK;
  my ($ip) = unpack_address $peer;
  if (!may_connect $ip) {
    reset_connections $outer;
    return explain_refusal $ip, 0;
  }
  add_route $ip, $outer;
  my $inner = stand_in STREAM, $ip, 0;
  start_connect $inner, getsockname $outer;
  join_streams $inner, $outer;
}

sub expose_port {
  my ($ip, $port) = @_;
  reserve_port $ip, $port;
  for my $public (public_ips $ip) {
    my $listener = ($exposed{ pack_address $public, $port } or next)->{socket};
    setsockopt $listener, SOL_SOCKET, SO_REUSEADDR, 1;
    must listen $listener, 1024;
    on_readable $listener, sub { accept_connection $listener };
  }
}

# Releases idle UDP sockets, and the ports that the unit has closed. A connected UDP socket does not announce its
# datagrams, so the stand-ins stay until the limit is reached.
sub release_unused {
  close_udp grep { getpeername($udp{$_}{socket}) && time - $udp{$_}{used_at} > UDP_IDLE_S } keys %udp;
  for my $address (keys %exposed) {
    next if time - $exposed{$address}{reserved_at} < 2 || is_bound_in_unit unpack_address $address;
    discard delete($exposed{$address})->{socket};
  }
}
