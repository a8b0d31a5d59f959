cairn_room(cairn_service FOLDERS . LIBS cairn_api cairn_plan cairn_control cairn_mirror cairn_schema cairn_sasl cairn_jwt cairn_oidc)
