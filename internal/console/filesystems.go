package console

func (s *Server) routeFileSystems() {}
