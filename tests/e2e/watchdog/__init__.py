"""Without this file, the library watchdog, which MkDocs needs, would hide this folder."""
