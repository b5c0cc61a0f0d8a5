/** The product's mark and name. */
import { Group, Text } from '@mantine/core';
import type { JSX } from 'react';

export function Logo(): JSX.Element {
  return (
    <Group gap={9} wrap="nowrap">
      <svg width="26" height="26" viewBox="0 0 32 32" aria-hidden="true">
        <rect width="32" height="32" rx="8" fill="#0d6cbd" />
        <g fill="none" stroke="#fff" strokeWidth="2.4" strokeLinecap="round">
          <path d="M7 11q4.5-3.6 9 0t9 0" />
          <path d="M7 16.5q4.5-3.6 9 0t9 0" opacity="0.8" />
          <path d="M7 22q4.5-3.6 9 0t9 0" opacity="0.55" />
        </g>
      </svg>
      <Text fw={650} size="lg" lts="-0.015em">
        OpenLake
      </Text>
    </Group>
  );
}
