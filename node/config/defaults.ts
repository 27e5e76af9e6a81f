/** The default listen addresses, which cover all interfaces. The IPv6 address is skipped on machines without IPv6. */
export const DEFAULT_LISTEN: readonly string[] = ['0.0.0.0', '::']

/**
 * The default port for peer connections. It is unassigned by IANA, and outside the ephemeral port ranges of Linux and
 * macOS.
 */
export const DEFAULT_PORT = 7667

/** Commonly requested programs. Those that are installed are listed in `Software`, with their versions if available. */
export const DEFAULT_SOFTWARE: readonly string[] = [
  'bash',
  'python3',
  'perl',
  'ruby',
  'node',
  'java',
  'gcc',
  'g++',
  'clang',
  'make',
  'cmake',
  'go',
  'rustc',
  'R',
  'julia',
  'octave',
  'git',
  'ffmpeg',
  'blender',
  'gnuplot',
  'mpirun',
  'docker',
  'podman',
  'apptainer',
]
