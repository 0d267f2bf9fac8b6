diagnosis_sources = files(
  'address_findings.c',
  'advisories.c',
  'clock_findings.c',
  'diagnose.c',
  'diagnose_input.c',
  'diagnosis.c',
  'failure_findings.c',
  'failure_groups.c',
  'finding_changes.c',
  'findings.c',
  'history.c',
  'job_findings.c',
  'local_findings.c',
  'member_findings.c',
  'network_findings.c',
  'path_findings.c',
  'process_findings.c',
  'rejection_findings.c',
  'service_findings.c',
  'service_report.c',
  'tag_changes.c',
  'version_report.c',
)
diagnosis_includes = include_directories('.')
diagnosis_library = static_library('diagnosis', diagnosis_sources, include_directories: diagnosis_includes,
  dependencies: [node, metrics])
diagnosis = declare_dependency(link_with: diagnosis_library, include_directories: diagnosis_includes,
  dependencies: [node, metrics])
