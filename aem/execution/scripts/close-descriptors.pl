# Closes all file descriptors above 2 and executes its arguments. Run it with -t, so that Perl takes no options from an
# environment that is meant for the program.

opendir my $open, '/dev/fd' or die "roost: /dev/fd: $!\n";
my @inherited = grep { /^\d+$/ && $_ > 2 } readdir $open;
closedir $open;
for (@inherited) { open my $file, '<&=', $_ or next; close $file }
exec { $ARGV[0] } @ARGV;
print STDERR "$ARGV[0]: $!\n";
exit 127
