# Sets modification times to the nanosecond, without following links. It reads pairs of `@SECONDS.NANOSECONDS` and a path,
# each ended by a zero byte.

my ($AT_FDCWD, $AT_SYMLINK_NOFOLLOW, $UTIME_OMIT) = (-100, 0x100, (1 << 30) - 2);
$/ = "\0";
while (defined(my $time = <STDIN>)) {
  my $path = <STDIN>;
  my $times = pack 'q4', 0, $UTIME_OMIT, $time =~ /(\d+)\.(\d+)/;
  syscall(SYS_utimensat(), $AT_FDCWD, $path, $times, $AT_SYMLINK_NOFOLLOW) == 0 or die "$!\n";
}
