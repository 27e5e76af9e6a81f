# Configures the unit's network namespace and creates sockets in it. The relay itself stays in the host's namespace.

sub RTM_NEWLINK() { 16 }
sub RTM_GETLINK() { 18 }
sub RTM_NEWADDR() { 20 }
sub RTM_NEWROUTE() { 24 }
sub RTM_GETROUTE() { 26 }
# NLM_F_CREATE, NLM_F_EXCL and NLM_F_ACK.
sub CREATE() { 0x604 }
sub LOOPBACK_INDEX() { 1 }
# Beyond this many destinations, one route covers all addresses.
sub ROUTES_MAX() { 4096 }

# The settings from the command line, each a list of words.
my %settings;
# The command's stderr, for refusals.pl.
my $notes;
my ($factory, $factory_pid, $unit_routing, $host_routing, %routes, @host_ips);

# Runs in a child that enters the namespace, which an unprivileged process could not leave again.
sub serve_sockets {
  my ($namespace, $requests) = @_;
  discard map { $_->[0] } values %readers;
  undef $notes;
  # NS_GET_USERNS. Under root, this is the current user namespace.
  syscall SYS_setns, ioctl($namespace, 0xb701, 0) + 0, 0;
  syscall(SYS_setns, fileno $namespace, 0) == 0 or exit;
  while (sysread $requests, my $request, 8) {
    my $socket = eval { host_socket unpack 'ii', $request };
    syswrite $requests, pack 'i', $socket ? fileno $socket : -1;
    sysread $requests, my $copied, 1;
  }
  exit;
}

sub unit_socket {
  syswrite $factory, pack 'ii', @_;
  sysread $factory, my $reply, 4 or fail ENETDOWN;
  my $socket = eval { copy_descriptor $factory_pid, unpack 'i', $reply };
  { local $!; syswrite $factory, '.' }
  must $socket;
}

# Returns a socket in the unit that has the address of a remote peer.
sub stand_in {
  my ($type, $ip, $port) = @_;
  my $socket = unit_socket family_of($ip), $type;
  setsockopt $socket, SOL_SOCKET, $_, 1 for SO_REUSEADDR, SO_REUSEPORT;
  # IP_FREEBIND
  setsockopt $socket, 0, 15, 1;
  must bind $socket, pack_address $ip, $port;
  $socket;
}

# Creates an interface that leads nowhere and returns its index. Kernels differ in the kinds that they offer.
sub add_interface {
  my $name = attribute 3, "$_[0]\0";
  for my $kind (qw(dummy bridge veth)) {
    netlink $unit_routing, RTM_NEWLINK, CREATE, pack('x8 L L', 1, 1), $name, attribute 18, attribute 1, $kind;
    my $link = netlink $unit_routing, RTM_GETLINK, 0, pack('x16'), $name;
    return unpack 'x4 l', $link if $link;
  }
  LOOPBACK_INDEX;
}

# Gives the namespace the host's interface names and addresses, which parallel programs announce to their peers.
sub attach {
  my ($namespace) = @_;
  must socketpair $factory, my $requests, AF_UNIX, STREAM, 0;
  must defined($factory_pid = fork);
  if (!$factory_pid) { close $factory; serve_sockets $namespace, $requests }
  close $requests;
  $host_routing = host_socket AF_NETLINK, DATAGRAM;
  $unit_routing = unit_socket AF_NETLINK, DATAGRAM;
  must netlink $unit_routing, RTM_NEWLINK, 4, pack 'x4 l L L', LOOPBACK_INDEX, 1, 1;
  for my $entry (@{ $settings{interfaces} }) {
    my ($name, $hex, $prefix) = split m{/}, $entry;
    push @host_ips, my $ip = pack 'H*', $hex;
    # IFA_LOCAL, and the flags NODAD and NOPREFIXROUTE.
    netlink $unit_routing, RTM_NEWADDR, CREATE, pack('C C x2 L', family_of($ip), $prefix, add_interface $name),
      attribute(2, $ip), attribute 8, pack 'L', 0x202;
  }
}

# Delivers the unit's packets for a remote address to its stand-ins. Their source is that of the host's socket.
sub add_route {
  my ($ip, $outer) = @_;
  return if $routes{$ip} || is_loopback $ip;
  my $bits = keys %routes < ROUTES_MAX ? ($routes{$ip} = 8 * length $ip) : 0;
  my ($source) = unpack_address getsockname $outer;
  # The local table, protocol boot, host scope and type local; RTA_DST, RTA_OIF and RTA_PREFSRC.
  netlink $unit_routing, RTM_NEWROUTE, CREATE, pack('C C x2 C4 x4', family_of($ip), $bits, 255, 3, 254, 2),
    $bits ? attribute(1, $ip) : (), attribute(4, pack 'L', LOOPBACK_INDEX),
    (grep { $_ eq $source } @host_ips) ? attribute(7, $source) : ();
}

# Returns the attributes in a part of a netlink message, by type.
sub attributes_in {
  my ($bytes, %found) = @_;
  while ((my ($length, $type) = unpack 'S S', $bytes) == 2) {
    $length >= 4 or last;
    $found{ $type & 0x3fff } = substr $bytes, 4, $length - 4;
    substr $bytes, 0, ($length + 3) & ~3, '';
  }
  \%found;
}

# Returns the host's interfaces by index.
sub host_links {
  my ($socket, %links) = host_socket AF_NETLINK, DATAGRAM;
  # NLM_F_REQUEST and NLM_F_DUMP
  must syswrite $socket, pack 'L S S x24', 32, RTM_GETLINK, 0x301;
  while (must sysread $socket, my $bytes, 65536) {
    while (length $bytes) {
      my ($length, $type) = unpack 'L S', $bytes;
      return \%links if $type != RTM_NEWLINK;
      my ($hardware, $index, $rest) = unpack 'x18 S l x8 a*', substr $bytes, 0, ($length + 3) & ~3, '';
      # IFLA_IFNAME, IFALIAS, LINKINFO, MASTER, LINK and LINK_NETNSID.
      my ($name, $alias, $info, $master, $parent, $elsewhere) = @{ attributes_in $rest }{ 3, 20, 18, 10, 5, 37 };
      my $link = $links{$index} = { is_ethernet => $hardware == 1 };
      @$link{qw(name alias kind)} = map { scalar unpack 'Z*', $_ } $name, $alias, attributes_in($info)->{1};
      @$link{qw(master parent)} = map { scalar unpack 'l', $_ } $master, defined $elsewhere ? '' : $parent;
    }
  }
}

# Checks that an interface leads to other machines, and not only to guests, by the rules of lib/http/host-only.ts.
sub leads_out {
  my ($index, $links) = @_;
  my $link = $links->{$index} or return 0;
  my ($name, $kind, $parent) = @$link{qw(name kind parent)};
  return 1 if $link->{alias} eq $settings{alias}[0];
  return 0 < grep { $links->{$_}{master} == $index && leads_out($_, $links) } keys %$links if $kind =~ $settings{groups}[0];
  return !$parent || leads_out($parent, $links) if $kind =~ $settings{stacked}[0];
  $kind =~ $settings{virtual}[0] && $link->{is_ethernet} ? $name =~ $settings{outward}[0] : $name !~ $settings{inward}[0];
}

# Returns the attributes of the host's route to an address, which are empty unless its type is RTN_UNICAST.
sub route_to {
  my ($ip) = @_;
  my $route = netlink $host_routing, RTM_GETROUTE, 0, pack('C C x10', family_of($ip), 8 * length $ip), attribute 1, $ip;
  $route or return undef;
  unpack('x7 C', $route) == 1 ? attributes_in substr $route, 12 : {};
}

# Returns a route's interface (RTA_OIF), or 0 if it has none.
sub interface_for { my $route = route_to @_ or return undef; unpack('l', $route->{4}) // 0 }

# Checks for RTA_GATEWAY or RTA_VIA.
sub has_gateway { defined($_[0]{5} // $_[0]{18}) }

# Checks whether the route to an address differs from the default one, by the rules of lib/http/host-only.ts.
sub has_own_route {
  my ($route, $usual) = map { route_to $_ } $_[0], grep { length == length $_[0] } map { pack 'H*', $_ } @{ $settings{far} };
  $usual && $usual->{4} ? $usual->{4} ne $route->{4} || has_gateway($usual) != has_gateway($route) : !has_gateway $route;
}

# The interfaces that have been judged in the current second.
my ($judged_at, %is_uplink);

# Checks that an address belongs to another machine. The host's routes decide, because its addresses can change.
sub is_remote {
  my ($ip) = @_;
  return 0 if is_loopback($ip) || is_link_local($ip);
  must defined(my $index = interface_for $ip);
  $index or return 0;
  ($judged_at, %is_uplink) = time if $judged_at != time;
  $is_uplink{$index} //= grep({ $index == interface_for pack 'H*', $_ } @{ $settings{far} }) || leads_out $index, host_links;
}

# Checks whether the owner shares this port, or it belongs to a name server or a proxy.
sub is_shared { my $name = unpack('H*', $_[0]) . "/$_[1]"; grep { $_ eq $name } @{ $settings{shared} } }

sub is_listed {
  my ($list, $ip, $port) = @_;
  my $bits = length($ip) . ':' . unpack 'B*', $ip;
  grep { my ($start, $only) = split m{/}; !rindex($bits, $start, 0) && (!$only || $only == $port) } @{ $settings{$list} };
}

# Checks whether the machine's owner lets any unit connect to an address of another machine.
sub is_open {
  my ($ip, $port) = @_;
  my ($scope) = @{ $settings{scope} };
  return 1 if $scope eq 'private' || is_listed allowed => $ip, $port;
  $scope eq 'internet' && !is_listed(closed => $ip, $port) && !has_own_route $ip;
}

# Checks whether the unit itself uses a TCP port.
sub is_bound_in_unit {
  my $socket = unit_socket family_of($_[0]), STREAM;
  setsockopt $socket, SOL_SOCKET, SO_REUSEADDR, 1;
  !bind($socket, pack_address @_) && $! == EADDRINUSE;
}
