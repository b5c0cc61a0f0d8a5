/** A report for the terminal. Pure. */
import { textTable } from '../../text/table.ts';
import type { Report } from './assess.ts';
import { COLUMNS, cellsOf, coreHeadline, describeCluster, iopsHeadline, limitEntries, notesOf, slowestHeadlines } from './wording.ts';

export function reportText(report: Report): string {
  const headlines = [iopsHeadline(report) ?? [], slowestHeadlines(report), coreHeadline(report) ?? []].flat();
  const limits = limitEntries(report).map(({ title, evidence, advice }) => `Limited by ${title}\n  ${evidence}\n  ${advice}`);
  const sections = [
    `Cluster ${report.cluster}: ${describeCluster(report)}`,
    textTable([COLUMNS.map((column) => column.toUpperCase()), ...report.rows.map(cellsOf)]),
    textTable(headlines.map(({ label, value, detail }) => [`${label}:`, `${value} (${detail})`])),
    limits.join('\n'),
    notesOf(report).join('\n'),
  ];
  return sections.filter((section) => section !== '').join('\n\n');
}
