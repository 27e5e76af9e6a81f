# Serves SFTP version 3 (draft-ietf-secsh-filexfer-02) on standard input and output, because few nodes and images have
# OpenSSH's server. It runs as the unit's user in the unit's view, which is what limits its access.
#
# Arguments: the directory that the unit sees as `/` (empty outside containers), the initial directory.

use Fcntl;
use Errno qw(EBADF ELOOP EMFILE);

sub PACKET_BYTES_MAX() { 1 << 20 }
sub READ_BYTES_MAX() { 1 << 17 }
sub HANDLES_COUNT_MAX() { 256 }
sub LINKS_COUNT_MAX() { 40 }
sub NAMES_PER_REPLY() { 100 }

my ($root, $home) = @ARGV;
my ($request, %handles, $last_handle);

# Removes and returns the request's next field.
sub take { (my $field, $request) = unpack "$_[0] a*", $request; $field }

sub check { $_[0] or die [$!{ENOENT} || $!{ENOTDIR} ? 2 : $!{EACCES} || $!{EPERM} || $!{EROFS} ? 3 : 4, "$!"] }

sub refuse { $! = $_[0]; check 0 }

sub status { 101, pack 'N N/a N', @_, 0 }

sub done { check $_[0]; status 0, 'Success' }

# Resolves a path's links as the unit would, that is, relative to its root.
sub resolve {
  my ($path, $keeps_last) = @_;
  my ($links, @resolved);
  my @parts = split m{/}, $path =~ m{^/} ? $path : "$home/$path";
  while (@parts) {
    my $part = shift @parts;
    next if $part eq '' || $part eq '.';
    pop(@resolved), next if $part eq '..';
    my $target = @parts || !$keeps_last ? readlink join '/', $root, @resolved, $part : undef;
    push(@resolved, $part), next unless defined $target;
    refuse ELOOP if ++$links > LINKS_COUNT_MAX;
    @resolved = () if $target =~ m{^/};
    unshift @parts, split m{/}, $target;
  }
  '/' . join '/', @resolved;
}

sub take_path { $root . resolve take 'N/a' }

# Like take_path, but does not follow a link in the last component.
sub take_entry { $root . resolve take('N/a'), 1 }

sub take_handle { $handles{ take 'N/a' } or refuse EBADF }

sub take_position { my $file = take_handle->{file}; check sysseek $file, take('Q>'), 0; $file }

sub take_attributes {
  my $flags = take 'N';
  (
    $flags & 1 ? (size => take 'Q>') : (),
    $flags & 2 ? (owner => [take('N'), take('N')]) : (),
    $flags & 4 ? (mode => take('N') & 07777) : (),
    $flags & 8 ? (times => [take('N'), take('N')]) : (),
  );
}

sub attributes { check scalar @_; pack 'N Q> N5', 15, @_[7, 4, 5, 2, 8, 9] }

sub set_attributes {
  my ($file, %to) = @_;
  check truncate $file, $to{size} if defined $to{size};
  check chmod $to{mode}, $file if defined $to{mode};
  check utime @{ $to{times} }, $file if $to{times};
  done !$to{owner} || chown @{ $to{owner} }, $file;
}

sub new_handle {
  refuse EMFILE if keys %handles >= HANDLES_COUNT_MAX;
  $handles{ ++$last_handle } = {@_};
  102, pack 'N/a', $last_handle;
}

sub name { 104, pack 'N N/a N/a N', 1, $_[0], $_[0], 0 }

# Encodes a directory entry with its line for `ls -l`.
sub entry {
  my ($directory, $name) = @_;
  my @stat = lstat "$directory/$name" or return;
  my $mode = join '', -l _ ? 'l' : -d _ ? 'd' : '-', map { $stat[2] & 0400 >> $_ ? (qw(r w x))[$_ % 3] : '-' } 0 .. 8;
  my $line = sprintf '%s %4d %-8d %-8d %8d %s %s', $mode, @stat[3, 4, 5, 7], substr(localtime $stat[9], 4, 12), $name;
  pack('N/a N/a', $name, $line) . attributes @stat;
}

my %handlers = (
  open => sub {
    my ($path, $flags, %with) = (take_path, take('N'), take_attributes);
    my $how = (O_RDONLY, O_RDONLY, O_WRONLY, O_RDWR)[$flags & 3];
    $how |= (O_APPEND, O_CREAT, O_TRUNC, O_EXCL)[$_] for grep { $flags & 4 << $_ } 0 .. 3;
    check sysopen my $file, $path, $how, $with{mode} // 0666;
    new_handle file => $file;
  },
  close => sub { my $handle = delete $handles{ take 'N/a' } or refuse EBADF; done !$handle->{file} || close $handle->{file} },
  read => sub {
    my ($file, $count) = (take_position, take 'N');
    check defined sysread $file, my $bytes, $count < READ_BYTES_MAX ? $count : READ_BYTES_MAX;
    length $bytes ? (103, pack 'N/a', $bytes) : status 1, 'End of file';
  },
  write => sub {
    my ($file, $bytes) = (take_position, take 'N/a');
    substr $bytes, 0, check(syswrite $file, $bytes), '' while length $bytes;
    done 1;
  },
  lstat => sub { 105, attributes lstat take_entry() },
  fstat => sub { 105, attributes stat take_handle()->{file} },
  stat => sub { 105, attributes stat take_path() },
  setstat => sub { set_attributes take_path, take_attributes },
  fsetstat => sub { set_attributes take_handle->{file}, take_attributes },
  opendir => sub {
    check opendir my $directory, my $path = take_path;
    new_handle directory => $directory, path => $path;
  },
  readdir => sub {
    my ($handle, @entries) = take_handle;
    while (@entries < NAMES_PER_REPLY && defined(my $name = readdir $handle->{directory})) {
      push @entries, entry $handle->{path}, $name;
    }
    @entries ? (104, pack 'N (a*)*', scalar @entries, @entries) : status 1, 'End of file';
  },
  remove => sub { done unlink take_entry },
  mkdir => sub { my ($path, %with) = (take_entry, take_attributes); done mkdir $path, $with{mode} // 0777 },
  rmdir => sub { done rmdir take_entry },
  realpath => sub { name resolve take 'N/a' },
  rename => sub { done rename take_entry, take_entry },
  readlink => sub { name readlink(take_entry) // check 0 },
  # OpenSSH sends the target first, and other clients follow it.
  symlink => sub { done symlink take('N/a'), take_entry },
);
my %names;
@names{ 3 .. 20 } =
  qw(open close read write lstat fstat setstat fsetstat opendir readdir remove mkdir rmdir realpath stat rename readlink symlink);

$| = 1;
while (read(STDIN, my $header, 4) == 4) {
  my $length = unpack 'N', $header;
  $length <= PACKET_BYTES_MAX && read(STDIN, $request, $length) == $length or exit 1;
  my ($type, $id) = (take('C'), take('N'));
  # The first packet asks for the version.
  print(pack 'N C N', 5, 2, 3), next if $type == 1;
  my $handler = $handlers{ $names{$type} } // sub { status 8, 'Operation unsupported' };
  my ($reply, $fields) = eval { $handler->() };
  ($reply, $fields) = status ref $@ ? @{$@} : (5, 'Bad message') unless $reply;
  print pack 'N/a', pack 'C N a*', $reply, $id, $fields;
}
