# Runs a command under a seccomp filter, and relays the connections that the filter reports (seccomp_unotify(2)).
#
# Arguments: NAME=WORDS settings (../../isolation/guard.ts), `--`, and the command, which must enter a network namespace.
# The reports are only hints. A process that evades or falsifies them stays in a namespace that leads nowhere.

sub NOTIF_RECV() { 0xc0502100 }
sub NOTIF_SEND() { 0xc0182101 }
sub NOTIF_ID_VALID() { 0x80082102 }
# How long output may stall, and take in all, after the command has exited.
sub DRAIN_IDLE_S() { 5 }
sub DRAIN_S_MAX() { 60 }
sub DESCRIPTORS_MAX() { 16384 }

# %interrupted has the result of each thread's call that a signal interrupted after the relay had carried it out.
my ($reports, $is_done, %interrupted);

# Returns the descriptor for reports, if the flags ask for one.
sub install_filter {
  my $program = pack 'H*', $settings{filter}[0];
  # PR_SET_NO_NEW_PRIVS, then SECCOMP_SET_MODE_FILTER.
  syscall SYS_prctl, 38, 1, 0, 0, 0;
  my $result = syscall SYS_seccomp, 1, $_[0], my $header = pack 'S x6 P', length($program) / 8, $program;
  must $result >= 0;
  $result;
}

sub run_command { exec { $ARGV[0] } @ARGV; must 0 }

# The handlers return an error number or 0 as the call's result, or nothing to let the kernel carry it out.
sub handle_connect {
  my ($socket, $address) = @_;
  my ($ip, $port) = unpack_address $address;
  # TCP_INFO: only a socket in the state CLOSE starts a connection.
  return if unpack('C', getsockopt $socket, TCP, 11) != 7;
  my $earlier_error = option_of $socket, SO_ERROR;
  # Connecting to AF_UNSPEC clears what an earlier attempt has left.
  connect $socket, pack 'x16';
  return $earlier_error if $earlier_error;
  my $is_remote = is_remote $ip;
  if ($is_remote) { require_members_port $ip, $port unless is_shared($ip, $port) || is_open($ip, $port) }
  elsif (is_shared $ip, $port) { return if is_bound_in_unit $ip, $port }
  elsif (is_members_port $ip, $port) { note_reached $ip, $port }
  else { return stay_in_unit $ip, $port }
  connect_tcp $socket, $address, $is_remote;
  fcntl($socket, F_GETFL, 0) & NONBLOCK ? EINPROGRESS : undef;
}

sub handle_bind {
  my ($socket, $address) = @_;
  my ($ip, $port) = unpack_address $address;
  if ($port) { reserve_port $ip, $port; return }
  # The port must be free on both sides.
  for (1 .. 8) {
    my $free = eval { reserve_port $ip, 0 } // next or return;
    return 0 if bind $socket, with_port $address, $free;
    last if $! != EADDRINUSE;
  }
  return;
}

sub handle_listen {
  my ($socket) = @_;
  my ($ip, $port) = unpack_address getsockname $socket or return;
  handle_bind $socket, getsockname $socket unless $port;
  expose_port $ip, port_of $socket if port_of $socket;
  return;
}

# Returns the socket address among a call's arguments.
sub address_in {
  my ($pid, $call, @arguments) = @_;
  my ($pointer, $length) =
      $call == SYS_sendto ? @arguments[4, 5]
    : $call == SYS_sendmsg || $call == SYS_sendmmsg ? unpack('Q L', read_memory $pid, $arguments[1], 12)
    : @arguments[1, 2];
  $length &= 0xffffffff;
  $pointer && $length ? read_memory $pid, $pointer, $length < 28 ? $length : 28 : '';
}

sub handle_call {
  my ($id, $pid, $call, @arguments) = @_;
  # While its call is pending, a process keeps its id.
  my $require_pending = sub { must ioctl $reports, NOTIF_ID_VALID, my $copy = $id };
  if (!$factory_pid) {
    # Process 1 is the isolator, which is still setting up.
    return if read_file("/proc/$pid/status") =~ /^NSpid:.*\t1$/m;
    must open my $namespace, '<', "/proc/$pid/ns/net";
    return if (stat $namespace)[1] == (stat '/proc/self/ns/net')[1];
    $require_pending->();
    attach $namespace;
  }
  return if $call == SYS_ioctl;
  my $address = $call == SYS_listen ? undef : address_in $pid, $call, @arguments;
  my ($ip, $port) = unpack_address $address;
  return if defined $address && !defined $ip;
  my ($process) = read_file("/proc/$pid/status") =~ /^Tgid:\t(\d+)/m;
  my $socket = copy_descriptor $process, $arguments[0];
  $require_pending->();
  if (option_of($socket, SO_TYPE) == STREAM) {
    return handle_connect $socket, $address if $call == SYS_connect;
    return handle_bind $socket, $address if $call == SYS_bind;
    return handle_listen $socket if $call == SYS_listen;
  } elsif ($call != SYS_bind && $call != SYS_listen) {
    if (takes_datagrams $ip, $port) { open_udp $ip, $port }
    elsif (!is_remote $ip) { return }
    elsif ($call == SYS_connect) { open_closed_udp $ip, $port, sub { copy_descriptor $process, $arguments[0] } }
    # The route of an earlier connection to that machine would deliver the datagram to the unit itself.
    else { refuse ENETUNREACH, $ip, $port }
  }
  return;
}

sub answer_report {
  my ($poll, $no_wait) = (pack('i s s', fileno $reports, 1, 0), pack 'x16');
  syscall SYS_ppoll, $poll, 1, $no_wait, 0, 0;
  my $events = unpack 'x6 s', $poll;
  # POLLHUP: the last process has exited.
  if ($events & 16) { $is_done = 1; return discard $reports }
  $events & 1 or return;
  ioctl $reports, NOTIF_RECV, my $report = pack 'x80' or return;
  my ($id, $pid, @call) = unpack 'a8 L x4 l x12 Q6', $report;
  my $result = (delete $interrupted{$pid} // {})->{"@call[0 .. 3]"};
  my $is_handled = eval { local $SIG{__DIE__} = sub { $result = $! + 0 }; $result //= handle_call $id, $pid, @call; 1 };
  $result ||= ENETDOWN unless $is_handled;
  return if ioctl $reports, NOTIF_SEND, my $reply = pack 'a8 x8 l L', $id, -$result, !defined $result;
  %interrupted = () if keys(%interrupted) > DESCRIPTORS_MAX;
  $interrupted{$pid} = { "@call[0 .. 3]" => $result } if $is_handled;
}

sub relay_until_done {
  # RLIMIT_NOFILE
  syscall SYS_prlimit64, 0, 7, 0, my $limits = pack 'x16';
  my $most = unpack 'x8 Q', $limits;
  syscall SYS_prlimit64, 0, 7, $limits = pack('QQ', $most < DESCRIPTORS_MAX ? $most : DESCRIPTORS_MAX, $most), 0;
  on_readable $reports, \&answer_report;
  for (my $released_at = time; !$is_done; $released_at = time) {
    run_callbacks until $is_done || time != $released_at;
    eval { release_unused };
    explain_awaited PATIENCE_S;
  }
  explain_awaited 0;
  discard map { $_->{socket} } values %exposed;
  my $done_at = $sent_at = time;
  run_callbacks while $sending_count && time - $sent_at < DRAIN_IDLE_S && time - $done_at < DRAIN_S_MAX;
  if ($factory_pid) { close $factory; waitpid $factory_pid, 0 }
}

while ((my $setting = shift @ARGV) ne '--') {
  my ($name, $words) = split /=/, $setting, 2;
  $settings{$name} = [split ' ', $words];
}
my ($role) = @{ $settings{role} };
if ($role eq 'filter') { install_filter 0; run_command }

# A unit's relay is the parent, so that the unit ends only when its output is sent. A session's relay is the child,
# so that it can go on serving the session's background processes.
must socketpair my $command_end, my $relay_end, AF_UNIX, STREAM, 0;
my $parent = $$;
must defined(my $child = fork);
if ($role eq 'unit' xor $child) {
  close $relay_end;
  # PR_SET_PTRACER, or PR_SET_PDEATHSIG with KILL.
  syscall SYS_prctl, $child ? (0x59616d61, $child) : (1, 9), 0, 0, 0;
  # The flags NEW_LISTENER and SPEC_ALLOW.
  syswrite $command_end, pack 'i', install_filter 12;
  sysread $command_end, my $copied, 1 or exit 126;
  run_command;
}
close $command_end;
sysread $relay_end, my $descriptor, 4 or exit 126;
$reports = copy_descriptor $child || $parent, unpack 'i', $descriptor;
syscall SYS_setsid unless $child;
syswrite $relay_end, '.';
open $notes, '>&', STDERR;
open $_, '+<', '/dev/null' for \*STDIN, \*STDOUT, \*STDERR;
$SIG{PIPE} = 'IGNORE';
if (my $process = eval { open_process $child || $parent }) {
  on_readable $process, sub {
    discard $process;
    return $is_done = 1 if $child;
    # A session ends only when its stderr is closed.
    explain_awaited 0;
    undef $notes;
  };
} else { undef $notes }
relay_until_done;
waitpid $child, 0 if $child;
exit($? & 127 ? 128 + ($? & 127) : $? >> 8);
