# Delays IP packets: reads them from a TUN device and writes them back later, in order. Unlike netem, this needs no
# kernel module. Usage: perl delay.pl DEVICE MILLISECONDS. Exits when its standard input closes.
use strict;
use warnings;
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);
use constant { TUNSETIFF => 0x400454ca, IFF_TUN => 0x0001, IFF_NO_PI => 0x1000 };

my ($device, $delay_ms) = @ARGV;
open(my $tun, '+<', '/dev/net/tun') or die "cannot open /dev/net/tun: $!";
my $request = pack('Z16 s x22', $device, IFF_TUN | IFF_NO_PI);
ioctl($tun, TUNSETIFF, $request) or die "cannot attach to $device: $!";

my $watched = '';
vec($watched, fileno($_), 1) = 1 for $tun, \*STDIN;
my @queue;
while (1) {
  my $now = clock_gettime(CLOCK_MONOTONIC);
  syswrite($tun, shift(@queue)->{packet}) while @queue && $queue[0]{due} <= $now;
  next unless select(my $ready = $watched, undef, undef, @queue ? $queue[0]{due} - $now : undef) > 0;
  exit if vec($ready, fileno(STDIN), 1);
  sysread($tun, my $packet, 2048) or die "cannot read from $device: $!";
  push @queue, { packet => $packet, due => clock_gettime(CLOCK_MONOTONIC) + $delay_ms / 1000 };
}
