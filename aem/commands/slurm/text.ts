/** Slurm's ways of writing times and sizes. */

const pad = (number: number): string => String(Math.floor(number)).padStart(2, '0')

/** Formats a duration as sacct and scontrol do: `00:05:00` or `2-00:05:00`. */
export function longDuration(ms: number): string {
  const seconds = ms / 1_000
  const days = Math.floor(seconds / 86_400)
  return `${days ? `${days}-` : ''}${[(seconds / 3_600) % 24, (seconds / 60) % 60, seconds % 60].map(pad).join(':')}`
}

/** Formats a duration as squeue does: `5:00`, `1:05:00` or `2-00:05:00`. */
export function shortDuration(ms: number): string {
  return longDuration(ms).replace(/^(00:)?0?/, '')
}

/** Formats CPU time as sacct does: below an hour, `05:00.250`. */
export function cpuDuration(ms: number): string {
  return ms === 0 || ms >= 3_600_000
    ? longDuration(ms)
    : `${longDuration(ms).slice(3)}.${String(ms % 1_000).padStart(3, '0')}`
}

/** Formats a time in the local zone: `2027-01-31T16:00:00`. */
export function timestamp(ms: number | undefined, absent = 'Unknown'): string {
  if (ms === undefined) return absent
  return new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19)
}

/** Returns the line with which `--long` starts: `Sun Jan 31 16:00:00 2027`. */
export function dateLine(): string {
  return new Date().toString().replace(/ (\d{4}) (\S+) .*/, ' $2 $1')
}

/** Formats memory as `500M` or `8G`. */
export function memoryText(bytes: number): string {
  const mebibytes = Math.ceil(bytes / 2 ** 20)
  if (mebibytes === 0) return '0'
  return mebibytes % 1024 === 0 ? `${mebibytes / 1024}G` : `${mebibytes}M`
}
