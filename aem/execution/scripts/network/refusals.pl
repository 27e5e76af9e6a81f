# Tells a job on its stderr which addresses it was refused, and how the machine's owner can open them.

sub REFUSALS_COUNT_MAX() { 10 }
# How long a unit may wait for a peer to listen before the refusal is explained.
sub PATIENCE_S() { 30 }
sub TRACKED_COUNT_MAX() { 4096 }

# The size of the command's stderr after the last explanation.
my $notes_bytes;
# By socket address: what has been explained, when a port was first found closed, and the ports that were open once.
my (%explained, %awaited, %reached);

sub endpoint_text {
  my ($ip, $port) = @_;
  return join('.', unpack 'C4', $ip) . ":$port" if length $ip == 4;
  '[' . (join(':', map { sprintf '%x', $_ } unpack 'n8', $ip) =~ s/(^|:)0(:0)+(:|$)/::/r) . "]:$port";
}

# Port 0 stands for a connection from that address.
sub describe_refusal {
  my ($ip, $port) = @_;
  my ($endpoint, $machine) = (endpoint_text($ip, $port), "@{ $settings{machine} }" || 'this machine');
  my $source = $endpoint =~ s/^\[|\]?:0$//gr;
  return "$machine refused a connection to this job from $source, which is no node of the grid; its owner can allow it with `roost node share $source`" if !$port;
  my $refused = "$machine refused this job a connection to $endpoint";
  return "$refused; link-local addresses are never open to other members' jobs" if is_link_local $ip;
  return "$refused; its owner can open it with `roost node share $endpoint`" if is_remote $ip;
  "$refused, an address of its own; its owner can offer a service as localhost:$port with `roost node share localhost:$port`";
}

sub explain_refusal {
  my ($ip, $port) = @_;
  $notes or return;
  # The log is emptied between the elements of an array.
  %explained = () if (-s $notes || 0) < $notes_bytes;
  return if keys(%explained) > REFUSALS_COUNT_MAX || $explained{ pack_address $ip, $port }++;
  my $text = keys(%explained) > REFUSALS_COUNT_MAX ? 'further refused addresses are not listed' : describe_refusal $ip, $port;
  syswrite $notes, "roost: $text\n";
  $notes_bytes = -s $notes || 0;
}

sub refuse { explain_refusal @_[1, 2]; fail $_[0] }

# Records a closed port on which one of the member's units may be about to listen.
sub await_port {
  my $address = pack_address @_;
  $awaited{$address} //= time unless $reached{$address} || keys(%awaited) >= TRACKED_COUNT_MAX;
}

sub note_reached {
  my $address = pack_address @_;
  delete $awaited{$address};
  $reached{$address} = 1 if keys(%reached) < TRACKED_COUNT_MAX;
}

# Explains the ports that have been closed for this many seconds.
sub explain_awaited {
  my ($patience_s) = @_;
  for my $address (grep { time - $awaited{$_} >= $patience_s } sort keys %awaited) {
    delete $awaited{$address};
    eval { explain_refusal unpack_address $address };
  }
}
