/** Mantine's theme. The colors of surfaces and states are variables in console.css. */
import { type CSSVariablesResolver, createTheme } from '@mantine/core';

// The default line height cuts off the descenders of a truncated title.
const dialogStyles = { title: { lineHeight: 1.4 } };
const dialog = { styles: dialogStyles, closeButtonProps: { 'aria-label': 'Close' }, overlayProps: { backgroundOpacity: 0.4 } };

export const theme = createTheme({
  fontFamily: '"Inter Variable", system-ui, sans-serif',
  fontFamilyMonospace: 'ui-monospace, "SF Mono", "Cascadia Mono", Menlo, Consolas, "DejaVu Sans Mono", monospace',
  fontSizes: { xs: '0.75rem', sm: '0.8125rem', md: '0.875rem', lg: '1rem', xl: '1.25rem' },
  headings: {
    fontWeight: '600',
    sizes: { h1: { fontSize: '1.375rem' }, h2: { fontSize: '0.9375rem' }, h3: { fontSize: '0.875rem' } },
  },
  defaultRadius: 6,
  respectReducedMotion: true,
  primaryColor: 'lake',
  primaryShade: { light: 7, dark: 7 },
  colors: {
    lake: ['#eef7ff', '#d9edff', '#b5dbfd', '#86c4fa', '#5aaef5', '#3397ea', '#1a80d6', '#0d6cbd', '#0b5a9e', '#0c4a80'],
    dark: ['#e6e9ee', '#c3c9d3', '#9aa3b1', '#737d8c', '#333b47', '#272e38', '#1c222b', '#151a21', '#0f1318', '#0a0d11'],
  },
  components: {
    ActionIcon: { defaultProps: { variant: 'subtle', color: 'gray' } },
    Drawer: { defaultProps: { ...dialog, position: 'right' } },
    Modal: { defaultProps: { ...dialog, radius: 10 } },
    Table: { defaultProps: { horizontalSpacing: 'md', verticalSpacing: 9 } },
    Tooltip: { defaultProps: { openDelay: 200, fz: 'xs' } },
  },
});

/** Mantine's own values have too little contrast. */
const contrast = {
  '--mantine-color-dimmed': 'var(--text-secondary)',
  '--mantine-color-placeholder': 'var(--text-secondary)',
  '--mantine-color-error': 'var(--critical-text)',
  '--mantine-color-text': 'var(--text)',
  '--mantine-color-default-border': 'var(--border-strong)',
};

export const cssVariables: CSSVariablesResolver = () => ({ variables: {}, light: contrast, dark: contrast });
