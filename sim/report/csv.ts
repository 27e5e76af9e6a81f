export type Cell = string | number | null | undefined

/** Formats rows as CSV. A missing value is an empty field. */
export function csvOf(rows: readonly (readonly Cell[])[]): string {
  const quote = (text: string): string => (/[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text)
  return rows.map((row) => `${row.map((cell) => quote(String(cell ?? ''))).join(',')}\n`).join('')
}
